/** The types of what comes back from a step. The type check judges the lines that expect an error. */
import type { Queue, QueueJob, Stored } from 'conclave/recipes'
import { expect, expectTypeOf, test } from 'vitest'
import { packValue, unpackValue } from '../../src/support/encoding/message-pack.ts'

type Json = string | number | null | Json[] | { [key: string]: Json }

class Money {
  toJSON(): string {
    return '1.50'
  }
}

class Order {
  readonly at = new Date(7)
  readonly prices = [new Money()]
  readonly pair: [number, Money] = [1, new Money()]
  readonly note: string | null = null
  readonly extra: Json = { a: [1] }
  total(): number {
    return this.prices.length
  }
}

test('the type of a copy is that of the value that is decoded', () => {
  const copy: Stored<Order> = {
    at: new Date(7),
    prices: ['1.50'],
    pair: [1, '1.50'],
    note: null,
    extra: { a: [1] },
  }
  const to = { what: 'an order', maxBytes: 1_000, remedy: '' }
  expect(unpackValue(packValue(new Order(), to))).toEqual(copy)
})

test('a result that cannot be stored, and a signal that the queue does not name, do not compile', () => {
  const use = async (
    job: QueueJob<string, { paid: number }>,
    queue: Queue<string, void, { paid: number }>,
  ) => {
    expectTypeOf(await job.step('a', () => Promise.resolve(new Order()))).toEqualTypeOf<
      Stored<Order>
    >()
    expectTypeOf(await job.step<unknown>('b', () => new Map())).toBeUnknown()
    expectTypeOf((await job.waitFor('paid', { timeoutMs: 1 })).value).toEqualTypeOf<
      number | undefined
    >()
    // @ts-expect-error A set loses its content.
    await job.step('c', () => ({ rows: [{ tags: new Set<string>() }] }))
    // @ts-expect-error A response does too.
    await job.step('d', () => fetch(job.data))
    // @ts-expect-error The name is unknown.
    await job.waitFor('payed', { timeoutMs: 1 })
    // @ts-expect-error The value is missing.
    await queue.signal('id', 'paid')
  }
  expectTypeOf(use).toBeFunction()
})
