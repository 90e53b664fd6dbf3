import { expect, test } from 'vitest'
import * as real from '../../../../packages/conclave/src/share/share.ts'
import * as standIns from './stand-ins.ts'

// `join` imports this module lazily, so the bundler misses a wrong name, and few seeds reach it.
test('the stand-in for share() exports all that the real module does', () => {
  expect(Object.keys(standIns)).toEqual(expect.arrayContaining(Object.keys(real)))
})
