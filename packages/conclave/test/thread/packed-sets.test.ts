/** Many `set` calls and their replies, packed into one message between threads. */
import { makeZxid, type Delivery, type SessionId } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import type { ToPeer } from '../../src/thread/messages/messages.ts'
import {
  packMessages,
  packSetReplies,
  unpackSetReplies,
  unpackSets,
  type PackedSets,
} from '../../src/thread/messages/packed-sets.ts'

const session = makeZxid(3, 7) as number as SessionId
const values = [null, new Uint8Array(0), new Uint8Array([1, 2, 3]), new Uint8Array(300).fill(9)]

const setOf = (call: number): ToPeer => {
  const data = values[call % values.length] ?? null
  const request = { type: 'set', path: `/é/${String(call)}`, data, version: call - 2 } as const
  return { type: 'submit', event: { type: 'request-received', session, call, request } }
}
const other: ToPeer = { type: 'continue', series: 5 }

/** Sends messages to another thread and returns the received ones. */
function arrived(messages: readonly ToPeer[]): unknown[] {
  const { packed, transferred } = packMessages(messages)
  const copy = structuredClone(packed, { transfer: transferred })
  return copy.flatMap((message: ToPeer | PackedSets) => {
    if (message.type !== 'sets') return [message]
    const sets: unknown[] = []
    unpackSets(message, (of, call, request) => {
      sets.push({ type: 'submit', event: { type: 'request-received', session: of, call, request } })
    })
    return sets
  })
}

describe('packed sets', () => {
  test.each([0, 1, 3, 4, 5, 100])('%i sets in a row arrive unchanged and in order', (count) => {
    const sets = Array.from({ length: count }, (_, call) => setOf(call))

    expect(arrived(sets)).toEqual(sets)
    expect(arrived([other, ...sets, other, ...sets, other])).toEqual([
      ...[other, ...sets, other],
      ...[...sets, other],
    ])
  })

  test('replies arrive with every field, and with the call ids of the application', () => {
    const replies = Array.from({ length: 9 }, (_, call): Delivery => {
      const stat = {
        ...{ czxid: makeZxid(1, call), mzxid: makeZxid(2, call), pzxid: makeZxid(3, call) },
        ...{ ctime: 1.7e12 + call, mtime: 1.8e12 + call, version: -call, cversion: call },
        ...{ aversion: 2 * call, ephemeralOwner: session, dataLength: 5, numChildren: 6 },
      }
      return { type: 'reply', call, zxid: makeZxid(2, call), result: { type: 'set', stat } }
    })
    const numbers = packSetReplies(replies, (call) => call + 100)

    expect(unpackSetReplies(numbers ?? new Float64Array())).toEqual(
      replies.map((reply, call) => ({ ...reply, call: call + 100 })),
    )
  })

  test('other replies, and only a few, are not packed', () => {
    const name = (): never => {
      throw new Error('no call id is needed')
    }
    const reply: Delivery = {
      type: 'reply',
      call: 1,
      zxid: makeZxid(1, 1),
      result: { type: 'delete' },
    }

    expect(packSetReplies([], name)).toBeUndefined()
    expect(packSetReplies([reply, reply, reply, reply, reply], name)).toBeUndefined()
  })
})
