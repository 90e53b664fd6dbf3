/** Errors that are sent between the application's thread and the peer's. */
import { CoordinationError } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { packError, unpackError, unpackOwnError } from '../../src/thread/messages/packed-errors.ts'

/** Sends an error to another thread and returns the received one. */
const sent = (error: unknown): Error => unpackError(structuredClone(packError(error)))

describe('an error that crosses threads', () => {
  test('a CoordinationError keeps its fields, stack and cause', () => {
    const system = Object.assign(new Error('no space left'), { code: 'ENOSPC', errno: -28 })
    const details = { outcome: 'unknown', path: '/a', cause: system } as const
    const error = new CoordinationError('STORAGE_FAILED', 'the log failed', details)
    const arrived = sent(error)

    expect(arrived).toBeInstanceOf(CoordinationError)
    expect(arrived).toMatchObject({ code: 'STORAGE_FAILED', outcome: 'unknown', path: '/a' })
    expect(arrived.message).toBe(error.message)
    expect(arrived.stack).toBe(error.stack)
    expect(arrived.cause).toMatchObject({ message: 'no space left', code: 'ENOSPC', errno: -28 })
  })

  test('other errors keep their name', () => {
    expect(sent(new TypeError('not a function'))).toMatchObject({ name: 'TypeError' })
    expect(unpackOwnError(packError(new TypeError('x')))).toMatchObject({ code: 'PEER_FAILED' })
  })

  test('a cause may be a function, or the error itself', () => {
    const odd = new Error('odd', { cause: () => 1 })
    expect(sent(odd).cause).toBe('() => 1')

    const circular = new Error('round')
    circular.cause = circular
    expect(sent(circular).message).toBe('round')
    expect(sent('only text').message).toBe('only text')
  })
})
