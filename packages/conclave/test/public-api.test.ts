/** The values that `conclave` and its subpaths export. `docs/api` has the types too. */
import * as conclave from 'conclave'
import * as testing from '@conclave/testing'
import { expect, test } from 'vitest'

test('conclave exports only these values', () => {
  expect(Object.keys(conclave).sort()).toEqual([
    'CoordinationError',
    'connect',
    'errorCodes',
    'formatZxid',
    'isWaitTimeout',
    'join',
    'open',
    'share',
    'withDefaultAcl',
  ])
})

test('conclave/testing exports only these values, and conclave has none of them', () => {
  expect(Object.keys(testing).sort()).toEqual(['checkHistory', 'ensemble'])
  expect(Object.keys(conclave)).not.toContain('ensemble')
})
