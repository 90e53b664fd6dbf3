import { expect, test } from 'vitest'
import { checkCallOptions } from '../src/option-checks.ts'

test.each(['durable', 'user'])('accepts a context whose getter %s throws', (key) => {
  const context = {
    signal: new AbortController().signal,
    get [key](): never {
      throw new Error('the request has ended')
    },
  }

  expect(() => checkCallOptions(context)).not.toThrow()
})
