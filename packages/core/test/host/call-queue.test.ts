/** The queue of calls: order, removal from the middle, memory. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { CallId } from '../../src/internal.ts'
import { CallQueue } from '../../src/host/call-queue.ts'

const queueOf = (...calls: readonly CallId[]): CallQueue<{ readonly call: CallId }> => {
  const queue = new CallQueue<{ readonly call: CallId }>()
  for (const call of calls) queue.push({ call })
  return queue
}

describe('call queue', () => {
  test('behaves like a map by call id', async () => {
    const step = fc.record({
      pushed: fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 40 }),
      taken: fc.array(fc.nat(400), { maxLength: 40 }),
      shifted: fc.nat(20),
    })

    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const queue = queueOf()
        const model = new Map<CallId, { readonly call: CallId }>()
        let last = 0
        for (const { pushed, taken, shifted } of steps) {
          for (const gap of pushed) {
            last += gap
            const item = { call: last }
            queue.push(item)
            model.set(last, item)
          }
          const oldest = [...model.keys()].slice(0, shifted)
          for (const call of [...taken, ...oldest]) {
            expect(queue.get(call)).toBe(model.get(call))
            expect(queue.take(call)).toBe(model.get(call))
            model.delete(call)
          }
          expect(queue.size).toBe(model.size)
          expect(queue.first).toBe(model.values().next().value)
          expect([...queue]).toEqual([...model.values()])
        }
      }),
    )
  })

  test('removed items leave memory when they are half of the queue', () => {
    const queue = queueOf(0)
    for (let call = 1; call <= 1_000; call += 1) {
      queue.push({ call })
      queue.take(call)
      expect(queue.heldCount).toBeLessThanOrEqual(2)
    }

    expect([...queue]).toEqual([{ call: 0 }])
  })

  test('push rejects a call id that is not higher than all before, even removed ones', () => {
    const queue = queueOf(1, 2)
    queue.take(2)

    expect(() => queue.push({ call: 2 })).toThrow('increase')
    queue.clear()
    expect(() => queue.push({ call: 1 })).toThrow('increase')
  })
})
