/** Recipes in sessions of `connect`: on a port of ours, and on Apache ZooKeeper. With real sockets and real time. */
import { once } from 'node:events'
import {
  join,
  type App,
  type JoinSource,
  type Owner,
  type Queue,
  type QueueJob,
} from 'conclave/recipes'
import { describe, expect, test } from 'vitest'

/** Runs the suite on the servers that `servers` returns, as `join` takes them. `isOld` for a ZooKeeper before 3.6. */
export function wireSuite(
  name: string,
  servers: () => JoinSource | Promise<JoinSource>,
  isOld = false,
): void {
  describe(`recipes ${name}`, () => {
    test('members share partitions, a value and a counter', async () => {
      const address = await servers()
      const apps = await Promise.all([
        join(address, '/billing', { id: 'a' }),
        join(address, '/billing', { id: 'b' }),
      ])
      const owned = apps.map(() => new Set<number>())
      for (const [at, app] of apps.entries()) {
        app.partitions('streams', { count: 64 }, async ({ partition, signal }) => {
          owned[at]?.add(partition)
          await new Promise((resolve) => signal.addEventListener('abort', resolve))
          owned[at]?.delete(partition)
        })
      }
      const [first, second] = await Promise.all(
        apps.map((app) => app.value('rate', { initial: 0, parse: Number })),
      )
      const calls = apps.flatMap((app) => Array.from({ length: 5 }, () => app.counter('n').add()))
      await Promise.all(calls)
      await first!.update((rate) => rate + 7)
      for await (const rate of second!.changes()) if (rate === 7) break

      await expect.poll(() => owned.map(({ size }) => size), { timeout: 60_000 }).toEqual([32, 32])
      expect(await apps[0].counter('n').get()).toBe(10)
      expect(await apps[1].members()).toHaveLength(2)
      await apps[0].close()
      await expect.poll(() => owned[1]?.size, { timeout: 60_000 }).toBe(64)
      await apps[1].close()
      expect(owned[1]?.size).toBe(0)
    })

    test('getOrSet loads once for two processes, and does not undo a delete', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/loading'), join(address, '/loading')])
      const [a, b] = [apps[0].map<number>('pages'), apps[1].map<number>('pages')]
      for (const map of [a, b]) await map.set('first', 0)
      let loadCount = 0
      const calls = [a, b, a, b].map((map) => map.getOrSet('once', () => (loadCount += 1)))
      expect(await Promise.all(calls)).toEqual([1, 1, 1, 1])

      expect(await a.getOrSet('deleted', () => b.delete('deleted').then(() => 7))).toBe(7)
      expect((await b.keys()).sort()).toEqual(['first', 'once'])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('a queue keeps the order of keys, moves large data, and continues in a new session', async () => {
      const address = await servers()
      const apps = await Promise.all([
        join(address, '/queueing', { id: 'a' }),
        join(address, '/queueing', { id: 'b' }),
      ])
      const seen: number[][] = [[], [], []]
      const queue = apps[0].queue<number | string, number>('mails')
      const numbers = Array.from({ length: 90 }, (_, at) => at)
      await queue.addAll(numbers.map((data) => ({ data, id: `${data}`, key: `${data % 3}` })))
      expect(await queue.add(0, { id: '0' })).toEqual({ id: '0', isNew: false })
      expect((await queue.list({ limit: 2 })).jobs.map(({ id }) => id)).toEqual(['0', '1'])
      const workers = apps.map((app) =>
        app
          .queue<number | string>('mails', { maxRunning: 2 })
          .work(({ data }) =>
            typeof data === 'string' ? data.length : seen[data % 3]?.push(data),
          ),
      )
      await expect
        .poll(() => queue.counts(), { timeout: 60_000 })
        .toMatchObject({ workers: 2, bytes: 0 })
      expect(seen).toEqual([0, 1, 2].map((key) => numbers.filter((one) => one % 3 === key)))

      await workers[0]?.stop()
      await (await apps[1].session()).close()
      const large = ['a', 'b', 'c'].map((letter) => queue.run(letter.repeat(524_000)))
      expect(await Promise.all(large)).toEqual([524_000, 524_000, 524_000])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('the groups of a queue keep their limits in two processes, and leave no window', async () => {
      const address = await servers()
      const errors: unknown[] = []
      const onError = (error: unknown): unknown => errors.push(error)
      const apps = await Promise.all(
        ['a', 'b'].map((id) => join(address, '/tenants', { id, onError })),
      )
      const perGroup = { maxRunning: 2, rate: { limit: 8, windowMs: 200 } }
      const queues = apps.map((app) => app.queue<number>('sync', { perGroup }))
      if (isOld) {
        await expect(queues[0]!.add(0)).rejects.toThrow(/perGroup .* needs ZooKeeper 3\.6/)
        await Promise.all(apps.map((app) => app.close()))
        return
      }
      // One batch for each job, so that only the fences make the workers conflict.
      for (let at = 0; at < 40; at += 1) await queues[0]!.add(at % 2, { group: `a/${at % 2}` })
      const [running, seen] = [[0, 0], [] as number[]]
      const work = async ({ data }: { data: number }): Promise<void> => {
        seen.push((running[data]! += 1))
        await queues[0]!.list({ limit: 1 })
        running[data]! -= 1
      }
      const workers = queues.map((queue) => queue.work(work, { concurrency: 3 }))
      await expect.poll(() => queues[0]!.counts(), { timeout: 60_000 }).toMatchObject({ bytes: 0 })
      expect([seen.length, Math.max(...seen), errors]).toEqual([40, 2, []])

      await Promise.all(workers.map((worker) => worker.stop()))
      expect(await queues[1]!.delete()).toBe(true)
      await Promise.all(apps.map((app) => app.close()))
    })

    test('a job with many large steps continues in another process, and leaves no log', async () => {
      const address = await servers()
      const errors: unknown[] = []
      const onError = (error: unknown): unknown => errors.push(error)
      const apps = await Promise.all(
        ['a', 'b'].map((id) => join(address, '/orders', { id, onError })),
      )
      const [first, second] = apps.map((app) => app.queue('steps')) as [Queue, Queue]
      let runCount = 0
      // Nearly the largest log, and more than one transaction can hold.
      const work = async ({ step, sleep, waitFor }: QueueJob): Promise<unknown> => {
        const run = (): string => String((runCount += 1)).padEnd(1_000)
        const texts = await Promise.all(Array.from({ length: 990 }, (_, at) => step(`s${at}`, run)))
        await sleep('cool', 10)
        return [new Set(texts).size, await waitFor('paid', { timeoutMs: 600_000 })]
      }
      const worker = first.work(work)
      const result = first.run(1, { id: 'a' })
      await expect
        .poll(() => second.counts(), { timeout: 60_000 })
        .toMatchObject({ awaitingSignal: 1 })
      await worker.stop()
      const successor = second.work(work)
      expect(await first.signal('a', 'paid', 7)).toBe(true)

      expect(await result).toEqual([990, { timedOut: false, value: 7 }])
      expect([runCount, errors]).toEqual([990, []])
      expect((await second.counts()).bytes).toBeLessThan(1_000)
      await successor.stop()
      await Promise.all(apps.map((app) => app.close()))
    })

    test('a job takes signals over restarts, fans out, and compensates when it is cancelled', async () => {
      const address = await servers()
      const options = { onError: () => undefined }
      await using app = await join(address, '/payroll', options)
      await using other = await join(address, '/payroll', options)
      const payments = app.queue<number, number>('payments')
      const refunds: unknown[] = []
      other.queue<number, number>('payments').work(({ data }) => data * 2)
      app.queue<number>('months').work(async ({ data, waitFor, runAll, step, restart }) => {
        try {
          const { value = 0 } = await waitFor<number>('staff', { timeoutMs: 600_000 })
          const jobs = Array.from({ length: value }, () => ({ data: 1 }))
          const outcomes = await runAll('pay', payments, jobs)
          data += outcomes.filter((one) => one.status === 'fulfilled' && one.value === 2).length
        } catch (error) {
          await step('refund', () => refunds.push(data))
          throw error
        }
        throw restart(data)
      })
      const months = other.queue<number>('months')

      await months.add(0, { id: 'a' })
      for (const id of ['may', 'may', 'june']) await months.signal('a', 'staff', 300, { id })
      await expect
        .poll(() => months.get('a'), { timeout: 60_000 })
        .toMatchObject({ data: 600, state: 'delayed' })
      expect(await months.cancel('a')).toBe(true)

      await expect
        .poll(() => months.get('a'), { timeout: 60_000 })
        .toMatchObject({ state: 'failed', error: { code: 'CANCELLED' } })
      expect(refunds).toEqual([600])
    })

    test('channels route messages, and continue in a new session', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/routing'), join(address, '/routing')])
      const [sender, users] = [apps[0].channels('users'), apps[1].channels('users')]
      const [exact, prefixed]: [unknown[], unknown[]] = [[], []]
      await users.subscribe({ prefix: 'a' }, async (message) => prefixed.push(message))
      await sender.publish('ada', 'early')
      const subscription = await users.subscribe('ada', (message) => exact.push(message))
      await (await apps[1].session()).close()
      await Promise.all(['amy', 'bob', 'ada'].map((name) => sender.publish(name, name)))
      await expect.poll(() => exact).toEqual(['ada'])
      subscription.stop()
      await sender.publish('ada', 'late')

      await expect.poll(() => prefixed).toEqual(['early', 'amy', 'ada', 'late'])
      expect(exact).toEqual(['ada'])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('a map finds keys by prefix, gives a value to one taker, and reads after its own writes', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/prefixes'), join(address, '/prefixes')])
      const [one, other] = [apps[0].map('m'), apps[1].map('m')]
      const written = ['a:1', 'a/2', 'b:1', 'b/2'].map((key) =>
        one.set(key, key, { ttlMs: 900_000 }),
      )
      expect(await one.get('b/2', { read: 'linearizable' })).toBe('b/2')
      await Promise.all(written)

      expect((await other.keys({ prefix: 'a' })).sort()).toEqual(['a/2', 'a:1'])
      expect((await other.entries({ prefix: 'b/' }).next()).value).toEqual(['b/2', 'b/2'])
      expect(await other.ttl('a:1')).toBeCloseTo(851_000, -5)
      expect((await Promise.all([one.take('b:1'), other.take('b:1')])).filter(Boolean)).toEqual([
        'b:1',
      ])
      await other.clear({ prefix: 'a' })
      expect(await one.keys()).toEqual(['b/2'])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('locks: free ones have distinct tokens, taken ones have one owner, and a deleted one is reported', async () => {
      const address = await servers()
      const errors: unknown[] = []
      const options = { onError: (error: unknown) => errors.push(error) }
      const apps = await Promise.all([
        join(address, '/locking', options),
        join(address, '/locking'),
      ])
      const lockAll = (app: App, names: readonly string[]): Promise<bigint[]> =>
        Promise.all(names.map((name) => app.lock(name, ({ token }) => token)))
      await lockAll(apps[0], ['first'])
      const long = Array.from({ length: 600 }, (_, at) => `${'x'.repeat(1_000)}${at}`)
      expect(new Set(await lockAll(apps[0], long)).size).toBe(600)

      const wanted = Array.from({ length: 40 }, (_, at) => `room/${at % 20}`)
      const tokens = await Promise.all(apps.map((app) => lockAll(app, wanted)))
      const owners = tokens.flatMap((all) => all.map((token, at) => `${wanted[at]} ${token}`))
      expect(new Set(owners).size).toBe(80)

      const lost = apps[0].lock('deleted', async ({ signal }) => {
        await apps[1].forceRelease('deleted')
        if (!signal.aborted) await once(signal, 'abort')
      })
      await expect(lost).rejects.toMatchObject({ code: 'LOCK_LOST', cause: { code: 'NO_NODE' } })
      expect(errors).toEqual([])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('members share a map and a limiter, and sweep what has expired when they need room', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/tables'), join(address, '/tables')])
      const call = { timeoutMs: 25_000 }
      const maps = apps.map((app) => app.map('m'))
      const added = await Promise.all(maps.map((map, at) => map.add('a/😀', at, call)))
      const count = (old: unknown): number => Number(old ?? 0) + 1
      await Promise.all([...maps, ...maps].map((map) => map.update('n', count, call)))
      const large = new Uint8Array(500_000)
      await Promise.all(['x', 'y', 'z'].map((key) => maps[0]!.set(key, large, call)))
      const limiters = apps.map((app) => app.limiter('l', { limit: 5, perMs: 3_600_000 }))
      const takes = limiters.flatMap((one) => [1, 2, 3, 4].map(() => one.take('ip', call)))

      expect((await Promise.all(takes)).filter(({ isAllowed }) => isAllowed)).toHaveLength(5)
      expect(added.filter(Boolean)).toHaveLength(1)
      expect(await maps[1]!.get('n', { read: 'linearizable', ...call })).toBe(4)
      await maps[1]!.clear(call)
      const small = apps[1].map('small', { maxKeys: 1 })
      await small.set('brief', 1, { ttlMs: 20, ...call })
      const addsNext = (): Promise<boolean> => small.add('next', 1, call).catch(() => false)
      await expect.poll(addsNext, { timeout: 60_000 }).toBe(true)
      expect(await small.has('brief', call)).toBe(false)
      expect((await apps[1].stores()).map(({ keyCount }) => keyCount)).toEqual([1, 0, 1])
      await Promise.all(apps.map((app) => app.close()))
    })

    test('topic: the largest message passes, segments roll and are deleted, and the order stays', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/billing'), join(address, '/billing')])
      const open = (at: 0 | 1) => apps[at].topic<string>('orders', { maxBytes: 16_384 })
      const subscription = await open(1).subscribe()
      const since = subscription.offset
      const texts = ['x'.repeat(999_995), ...Array.from({ length: 60 }, (_, at) => String(at))]
      for (const [at, message] of texts.entries()) {
        const offset = await open(at % 2 === 0 ? 0 : 1).publish(message)
        expect((await subscription.next()).value).toEqual({ type: 'message', message, offset })
      }

      // A process that has no copy of the batches.
      const late = await join(address, '/billing')
      const firstType = async (): Promise<unknown> => {
        await using events = await late.topic('orders').subscribe({ since })
        return (await events.next()).value?.type
      }
      await expect.poll(firstType, { timeout: 60_000 }).toBe('gap')
      await Promise.all([...apps, late].map((app) => app.close()))
    })

    test('once: one member runs the function, another one if it is interrupted, all get the result', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/billing'), join(address, '/billing')])
      const ran: number[] = []
      const migrate = (at: number) => async (owner: Owner) => {
        ran.push(at)
        if (ran.length === 1) await aborted(owner.signal)
        return ran.length
      }
      const calls = apps.map((app, at) => app.once('migration', migrate(at), { keepMs: 60_000 }))
      await expect.poll(() => ran, { timeout: 60_000 }).toHaveLength(1)
      const [first = 0] = ran
      const second = 1 - first
      const interrupted = expect(calls[first]).rejects.toMatchObject({ code: 'ABORTED' })
      await apps[first]!.close()

      await interrupted
      expect(await calls[second]).toBe(2)
      expect(ran).toEqual([first, second])
      expect(await apps[second]!.once('migration', migrate(second))).toBe(2)
      expect(await apps[second]!.onceRecord('migration')).toMatchObject({
        state: 'done',
        result: 2,
      })
      await apps[second]!.close()
    })

    test('once: if somebody deletes its znodes, the run is told to stop, and another one begins', async () => {
      const address = await servers()
      const apps = await Promise.all([join(address, '/billing'), join(address, '/billing')])
      const owners: Owner[] = []
      const run = async (owner: Owner): Promise<boolean> => {
        owners.push(owner)
        if (owners.length === 1) await aborted(owner.signal)
        return owners[0]?.signal.aborted === true
      }
      const calls = apps.map((app) => app.once('deleted', run))
      await expect.poll(() => owners, { timeout: 60_000 }).toHaveLength(1)
      const admin = await apps[0].session()
      await admin.delete('/billing/once/deleted', { recursive: true })

      expect(await Promise.all(calls)).toEqual([true, true])
      expect(owners).toHaveLength(2)
      await Promise.all(apps.map((app) => app.close()))
    })

    test('schedule: each scheduled time runs in one member, and continues after one has left', async () => {
      const address = await servers()
      const apps = await Promise.all([
        join(address, '/billing', { id: 'a' }),
        join(address, '/billing', { id: 'b' }),
      ])
      const times: number[] = []
      const jobs = apps.map((app) =>
        app.schedule('report', { everyMs: 1_000 }, ({ plannedAt }) =>
          times.push(Number(plannedAt)),
        ),
      )
      await expect.poll(() => times.length, { timeout: 60_000 }).toBeGreaterThanOrEqual(2)
      await apps[0].close()
      const count = times.length
      await expect.poll(() => times.length, { timeout: 60_000 }).toBeGreaterThanOrEqual(count + 2)

      await jobs[1]!.stop()
      expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
      expect(await jobs[1]!.lastRun()).toMatchObject({
        state: 'done',
        by: apps[1].id,
        plannedAt: new Date(times.at(-1)!),
      })
      await apps[1].close()
    })
  })
}

/** Rejects when the signal aborts. */
function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    // The reason is an error of the library.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    signal.addEventListener('abort', () => reject(signal.reason))
  })
}
