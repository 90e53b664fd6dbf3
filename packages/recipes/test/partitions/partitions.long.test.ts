import type { CoordinationError, Session } from 'conclave'
import { join, Partitioner, type PartitionOwner } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'

const path = '/billing/partitions/streams'

/** Resolves when the signal aborts. */
function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

interface Running {
  readonly session: Session
  readonly partitioner: Partitioner
  /** The number of partitions that this member has taken so far. */
  takenCount: number
  stop(): Promise<void>
}

/** All members of one partitioner, and the check that no partition has two owners. */
class Members {
  readonly owners = new Map<number, PartitionOwner<number>>()
  /** What must not happen. */
  readonly faults: string[] = []
  readonly #group: TestEnsemble

  constructor(group: TestEnsemble) {
    this.#group = group
  }

  async start(peer: number, options: { count: number; weight?: number }): Promise<Running> {
    const session = await this.#group.peer(peer).session()
    const { clock } = this.#group
    const partitioner = new Partitioner(session, path, { ...options, clock })
    const stopping = new AbortController()
    const work = async (owner: PartitionOwner<number>): Promise<void> => {
      const former = this.owners.get(owner.partition)
      if (former?.signal.aborted === false) this.faults.push(`two owners of ${owner.partition}`)
      if (former !== undefined && former.token >= owner.token) this.faults.push('an old token')
      this.owners.set(owner.partition, owner)
      running.takenCount += 1
      await aborted(owner.signal)
    }
    const ended = partitioner.run(work, stopping.signal)
    const stop = async (): Promise<void> => {
      stopping.abort()
      await ended
    }
    const running = { session, partitioner, takenCount: 0, stop }
    ended.catch(() => undefined)
    return running
  }

  /** Returns the number of partitions whose owner's signal has not aborted. */
  get ownedCount(): number {
    return [...this.owners.values()].filter(({ signal }) => !signal.aborted).length
  }
}

describe('Partitioner', () => {
  test('assigns all partitions by weight, and moves only what must move', async () => {
    await using group = await ensemble()
    const members = new Members(group)
    const a = await members.start(1, { count: 30 })
    await group.until(() => a.partitioner.owned.length === 30)
    const b = await members.start(2, { count: 30, weight: 2 })
    await group.until(() => b.partitioner.owned.length === 20)
    expect(a.takenCount).toBe(30)
    await b.stop()
    await group.until(() => a.partitioner.owned.length === 30)

    expect(a.takenCount).toBe(50)
    await a.stop()
    expect(members.ownedCount).toBe(0)
    expect(members.faults).toEqual([])
    expect(await a.session.children(`${path}/members`)).toEqual([])
  })

  test('when one of 16 members expires, only its partitions move, and within 1 s', async () => {
    await using group = await ensemble()
    const members = new Members(group)
    const oldest = await members.start(1, { count: 256 })
    await group.until(() => members.ownedCount === 256)
    const others = await Promise.all(
      Array.from({ length: 15 }, (_, at) => members.start(1 + (at % 3), { count: 256 })),
    )
    const all = [oldest, ...others]
    await group.until(() => all.every(({ partitioner }) => partitioner.owned.length === 16))
    const taken = (): number => all.reduce((sum, { takenCount }) => sum + takenCount, 0)
    const before = taken()
    let endedMs = 0
    oldest.session.alive.addEventListener('abort', () => (endedMs = group.nowMs))
    // The oldest member is the one that plans.
    await group.expireSession(oldest.session)
    await group.until(() => members.ownedCount === 256)

    expect(group.nowMs - endedMs).toBeLessThan(1_000)
    expect(taken() - before).toBe(16)
    expect(members.faults).toEqual([])
  })

  test('a partition moves only after its function has ended', async () => {
    await using group = await ensemble()
    const { clock } = group
    const order: string[] = []
    const ended: Promise<void>[] = []
    const run = async (peer: number): Promise<AbortController> => {
      const stopping = new AbortController()
      const session = await group.peer(peer).session()
      const partitioner = new Partitioner(session, path, { keys: ['a/b'], clock })
      const running = partitioner.run(async ({ partition, signal }) => {
        order.push(`${peer} begins ${partition}`)
        await aborted(signal)
        await group.advance(2_000)
        order.push(`${peer} ends`)
      }, stopping.signal)
      ended.push(running)
      return stopping
    }
    const first = await run(1)
    await group.until(() => order.length === 1)
    const second = await run(2)
    await group.advance(1_000)
    first.abort()
    await group.until(() => order.length === 3)
    second.abort()
    await Promise.all(ended)

    expect(order).toEqual(['1 begins a/b', '1 ends', '2 begins a/b', '2 ends'])
  })

  test('the proof of a former owner fails once another member has the partition', async () => {
    await using group = await ensemble()
    const members = new Members(group)
    const a = await members.start(1, { count: 1 })
    await group.until(() => members.ownedCount === 1)
    const former = members.owners.get(0)!.proof
    await a.session.txn().check(former.path, former.version).commit()
    const b = await members.start(2, { count: 1 })
    await group.expireSession(a.session)
    await group.until(() => members.ownedCount === 1)
    const { proof } = members.owners.get(0)!

    await b.session.txn().check(proof.path, proof.version).commit()
    await expect(b.session.txn().check(former.path, former.version).commit()).rejects.toMatchObject(
      { code: 'BAD_VERSION' },
    )
  })

  test('a function that throws is reported, and runs again after a pause', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const errors: string[] = []
    const onError = (error: unknown, partition: number): void => {
      errors.push(`${partition}: ${(error as Error).message}`)
    }
    const partitioner = new Partitioner(session, path, { count: 1, onError, clock: group.clock })
    const stopping = new AbortController()
    const began: number[] = []
    const ended = partitioner.run(async () => {
      began.push(group.nowMs)
      throw new Error('no disk')
    }, stopping.signal)
    await group.until(() => errors.length === 3)
    stopping.abort()
    await ended

    expect(errors[0]).toBe('0: no disk')
    expect(began[1]! - began[0]!).toBeGreaterThan(499)
    expect(began[2]! - began[1]!).toBeGreaterThan(999)
  })

  test('ends with its session, and refuses invalid options', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const partitioner = new Partitioner(session, path, { count: 3, clock: group.clock })
    const never = new AbortController().signal
    const ended = partitioner.run(({ signal }) => aborted(signal), never)
    const code = ended.catch((error: unknown) => (error as CoordinationError).code)
    await group.until(() => partitioner.owned.length === 3)
    await session.close()
    expect(await code).toBe('SESSION_CLOSED')

    const create = (options: object) => () => new Partitioner(session, path, options)
    expect(create({})).toThrow('option count is undefined: pass either count or keys')
    expect(create({ count: 0 })).toThrow('an integer from 1 to 4096')
    expect(create({ keys: ['a', 'a'] })).toThrow('list each name once')
    expect(create({ count: 1, wait: 1 })).toThrow('there is no such option')
  })
})

describe('App.partitions', () => {
  test('takes up the work again in the next session', async () => {
    await using group = await ensemble()
    const sessions: Session[] = []
    const open = async (): Promise<Session> => {
      const session = await group.peer(1).session()
      sessions.push(session)
      return session
    }
    const { clock } = group
    const app = await join(open, '/billing', { id: 'a', member: { address: 'here' }, clock })
    const begun: string[] = []
    app.partitions('tenants', { keys: ['x', 'y'] }, async ({ partition, signal }) => {
      begun.push(partition)
      await aborted(signal)
    })
    await group.until(() => begun.length === 2)
    expect(await app.members()).toMatchObject([{ name: 'a', address: 'here' }])
    await group.expireSession(sessions[0]!)
    await group.until(() => begun.length === 4)
    const rate = await app.value('rate', { initial: 1, parse: Number })
    await rate.update((one) => one + 1)
    expect(await app.counter('n').add(2)).toBe(2)

    expect(begun.sort()).toEqual(['x', 'x', 'y', 'y'])
    expect(await app.members()).toHaveLength(1)
    await app.close()
  })
})
