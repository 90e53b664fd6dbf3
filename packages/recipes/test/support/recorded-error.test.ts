/** What the record of a run keeps of its error. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { recordedError } from '../../src/support/recorded-error.ts'
import { memberOf } from '../members-of.ts'

test('a plain error has only its name and message', () => {
  expect(recordedError(new TypeError('no'))).toStrictEqual({ name: 'TypeError', message: 'no' })
})

test('a record has the codes and causes, each once, and the same message', () => {
  const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
  const error = new TypeError('fetch failed', { cause: new AggregateError([refused, 'text']) })
  refused.cause = error

  expect(recordedError(Object.assign(error, { code: 14 }))).toStrictEqual({
    name: 'TypeError',
    message: 'fetch failed',
    code: '14',
    causes: [
      { name: 'AggregateError', message: '' },
      { name: 'Error', message: 'refused', code: 'ECONNREFUSED' },
      { name: 'Error', message: 'text' },
    ],
  })
})

test('endless causes and values that cannot be read give a bounded record', () => {
  const long = 'x'.repeat(10_000)
  const endless = (): object => ({
    name: long,
    message: long,
    code: long,
    get cause() {
      return endless()
    },
  })
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()

  for (const thrown of [endless(), proxy, null, { cause: proxy }])
    expect(JSON.stringify(recordedError(thrown)).length).toBeLessThan(4_000)
})

test('an error whose causes exceed a limit is recorded without them', async () => {
  await using group = await ensemble({ peers: 1, limits: { maxDataBytes: 1_024 } })
  const { app } = await memberOf(group)
  const causes = Array.from({ length: 5 }, () => new Error('x'.repeat(200)))
  const error = new AggregateError(causes, 'no mirror answers')
  const call = () => app.once('a', () => Promise.reject(error), { failed: 'keep' })

  await expect(call()).rejects.toBe(error)
  await expect(call()).rejects.toThrow('no mirror answers')
})
