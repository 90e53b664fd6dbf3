/**
 * Owners write through another member, await that, and end.
 *
 * Safety: the next owner of the same lock, permit, leadership, partition or job sees that write at once, by every read
 * through its own app. So does each caller of `once` that gets the result.
 */
import { join, type App, type Cache, type Owner, type Value } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

/** One transaction sets all of these, so that a watch has a backlog. The last one counts. */
const batch = Array.from({ length: 16 }, (_, at) => `/app/batch/${String(at)}`)
const last = batch.at(-1) ?? ''

interface Replica {
  readonly app: App
  readonly value: Value<number>
  readonly cache: Cache
}

export const recipe: Recipe = (run) => {
  const replicas = new Map<number, Replica>()
  /** For each thing that is owned: the last number whose write an owner has completed. */
  const completed = new Map<string, number>()
  let count = 0
  const own = async (member: Member, what: string, { signal }: Owner): Promise<void> => {
    const replica = replicas.get(member.id)
    if (signal.aborted || replica === undefined) return
    await requireSeen(run, replica, `an owner of ${what}`, completed.get(what) ?? 0, signal)
    const number = (count += 1)
    const writer = member.random.pick([...replicas.values()])
    if (!(await write(writer, number)) || hasAborted(signal)) return
    completed.set(what, Math.max(number, completed.get(what) ?? 0))
    run.note(`member ${member.id} has written ${number} under ${what}`)
  }
  const call = async (member: Member, replica: Replica): Promise<void> => {
    const { app } = replica
    const key = `step ${String(Math.floor(run.clock.now() / 2_000))}`
    const limit = { timeoutMs: 5_000 }
    const kind = member.random.pick(['lock', 'lock', 'try', 'semaphore', 'once'])
    if (kind === 'lock') await app.lock('a', (held) => own(member, 'the lock', held), limit)
    else if (kind === 'try') await app.tryLock('a', (held) => own(member, 'the lock', held))
    else if (kind === 'semaphore')
      await app.semaphore('s', 1, (held) => own(member, 'the permit', held), limit)
    else {
      let endedMs = Infinity
      const fn = (owner: Owner): Promise<void> =>
        own(member, key, owner).finally(() => (endedMs = run.clock.now()))
      await app.once(key, fn, limit)
      // The call that has run the function may return without a quorum, `timeoutMs` after its end.
      if (run.clock.now() >= endedMs + limit.timeoutMs) return
      const certain = (await app.session(limit)).certain()
      await requireSeen(run, replica, `a caller of ${key}`, completed.get(key) ?? 0, certain)
    }
  }
  return {
    work: async (member) => {
      const { clock, entropy, random } = member
      const onError = (error: unknown): void => run.note(String(error))
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
      const [value, cache] = [await app.value('n', { initial: 0 }), await app.cache('/app/batch')]
      const replica = { app, value, cache }
      replicas.set(member.id, replica)
      // It lasts a second, so that its return resigns.
      app.lead('l', (leadership) =>
        Promise.all([own(member, 'the leadership', leadership), clock.sleep(1_000)]),
      )
      app.partitions('p', { count: 1 }, (owner) => own(member, 'the partition', owner))
      app.schedule('j', { everyMs: 8_000 }, (job) => own(member, 'the job', job))
      while (!member.quiet.aborted) {
        // Calls of one session that follow each other in the queue.
        await Promise.allSettled([1, 2, 3].map(() => call(member, replica)))
        await clock.sleep(random.integer(1, 12_000))
      }
      await app.close().catch(() => undefined)
    },
    check: async () => run.require(completed.size > 0, 'some owner completes a write'),
  }
}

function hasAborted(signal: AbortSignal): boolean {
  return signal.aborted
}

/** Raises the number in the map, the value and the batch. Returns false if that was not acknowledged. */
async function write({ app, value }: Replica, number: number): Promise<boolean> {
  const limit = { timeoutMs: 2_000 }
  const raise = (old = 0): number => Math.max(old, number)
  const writeBatch = async (): Promise<void> => {
    const session = await app.session(limit)
    const found = await session.find(last, { ...limit, read: 'linearizable' })
    const text = String(raise(numberOf(found)))
    const txn = session.txn()
    if (found === undefined) txn.create('/app/batch')
    else txn.check(last, found.stat.version)
    for (const path of batch) {
      if (found === undefined) txn.create(path, text)
      else txn.set(path, text)
    }
    await txn.commit(limit)
  }
  try {
    await Promise.all([app.map<number>('m').update('n', raise, limit), value.update(raise, limit)])
    await writeBatch()
    return true
  } catch {
    return false
  }
}

/** Checks every way to read, unless `signal` aborts first. */
async function requireSeen(
  run: Run,
  { app, value, cache }: Replica,
  who: string,
  number: number,
  signal: AbortSignal,
): Promise<void> {
  const check = (read: string, seen = 0): void =>
    run.require(seen >= number || signal.aborted, `${who} sees ${number}, but ${read} has ${seen}`)
  check('its value', value.current)
  if (cache.isLive) check('its cache', numberOf(cache.znodes.get(last)))
  const session = await app.session({ signal })
  try {
    check('peek', numberOf(session.peek(last)))
  } catch {
    // A session over the wire has no `peek`.
  }
  check('its session', numberOf(await session.find(last, { signal })))
  check('its map', await app.map<number>('m').get('n', { signal }))
}

function numberOf(znode: { readonly data: Uint8Array } | undefined): number {
  return Number(new TextDecoder().decode(znode?.data))
}
