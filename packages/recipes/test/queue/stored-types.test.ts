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

test('a tuple keeps its fixed elements, and a result takes its type from its use', () => {
  expectTypeOf<Stored<[Money, ...number[]]>>().toEqualTypeOf<[string, ...number[]]>()
  expectTypeOf<Stored<[...number[], Money]>>().toEqualTypeOf<[...number[], string]>()
  expectTypeOf<Stored<Money[] & { count: number }>>().toEqualTypeOf<string[]>()
  const use = (job: QueueJob, query: <Row>() => Promise<Row>): Promise<{ id: number }> =>
    job.step('a', () => query())
  expectTypeOf(use).toBeFunction()
})

test('generic helpers and a mock of step compile, and an inferred result is still the copy', () => {
  const declared = <T>(job: QueueJob, fn: () => Promise<T>): Promise<T> => job.step('a', fn)
  const bounded = async <T extends { id: string }>(job: QueueJob, fn: () => T): Promise<T['id']> =>
    (await job.step('a', fn)).id
  const nested = async <T>(job: QueueJob, fn: () => Promise<{ rows: T[] }>): Promise<T[]> =>
    (await job.step('a', fn)).rows
  const child = <T>(job: QueueJob, queue: Queue<number, T>): Promise<T> => job.run('a', queue, 1)
  const inferred = <T>(job: QueueJob, fn: () => T) => job.step('a', fn)
  const mock: Pick<QueueJob, 'step'> = { step: async (_name, fn) => await fn() }

  expectTypeOf([declared, bounded, nested, child, mock]).toBeArray()
  expectTypeOf(inferred<Money>).returns.toEqualTypeOf<Promise<string>>()
})

test('a job and a queue that name their signals fit the types that name none', () => {
  interface Signals {
    paid: number
  }
  const jobs = (job: QueueJob<string, Signals>): [QueueJob, QueueJob<string>] => [job, job]
  const queues = (queue: Queue<string, number, Signals>): Queue => {
    queue.work((job: QueueJob<string>) => job.data.length)
    return queue
  }
  expectTypeOf([jobs, queues]).toBeArray()
})
