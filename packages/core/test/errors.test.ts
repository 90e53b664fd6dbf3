/** The class of all errors. */
import { expect, test, vi } from 'vitest'
import { CoordinationError } from '../src/errors.ts'

test('an error of a copy that was loaded after a reset of the modules is a CoordinationError', async () => {
  vi.resetModules()
  const { CoordinationError: Copy } = await import('../src/errors.ts')

  expect(Copy).not.toBe(CoordinationError)
  expect(new Copy('NO_NODE', 'missing')).toBeInstanceOf(CoordinationError)
})

test('other values are no CoordinationError, and a subclass has only its own instances', () => {
  class Own extends CoordinationError {}
  const error = new CoordinationError('NO_NODE', 'missing')
  const others: unknown[] = [null, undefined, 'text', new Error('other'), error.toJSON()]

  expect(others.filter((one) => one instanceof CoordinationError)).toEqual([])
  expect([error, new Own('BUSY', 'busy')].map((one) => one instanceof Own)).toEqual([false, true])
})
