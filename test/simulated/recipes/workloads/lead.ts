/**
 * `join`, with `lead` and `lock`: one leader at a time over all sessions, and `close` frees everything.
 *
 * Liveness: after the faults somebody leads again, and every member gets the lock.
 */
import { join, type App, type Owner } from 'conclave/recipes'
import type { Member, Recipe } from '../recipe.ts'

/** After the faults a session may need its timeout to end, and a former leader its backoff. */
const settleMs = 80_000

export const recipe: Recipe = (run) => {
  const owners = new Map<string, Set<Owner>>()
  let hasLedAfterFaults = false
  const own = async (member: Member, what: string, owner: Owner): Promise<void> => {
    if (owner.signal.aborted) return
    const all = owners.get(what) ?? new Set()
    owners.set(what, all.add(owner))
    hasLedAfterFaults ||= what === 'leadership' && member.quiet.aborted
    run.note(`member ${member.id} has the ${what} with token ${owner.token}`)
    const requireOne = (): void => {
      const certain = [...all].filter(({ signal }) => !signal.aborted).length
      run.require(certain <= 1, `one owner of the ${what}, but there are ${certain}`)
    }
    requireOne()
    await member.clock.sleep(member.random.integer(1, 2_000))
    requireOne()
    all.delete(owner)
  }
  const isLedAfterFaults = (): boolean =>
    (hasLedAfterFaults ||= [...(owners.get('leadership') ?? [])].some(
      ({ signal }) => !signal.aborted,
    ))
  const work = async (member: Member, app: App): Promise<void> => {
    app.lead('poller', async (leadership) => {
      await own(member, 'leadership', leadership)
      // A function that returns at once leads on, so it is an owner until its signal aborts.
      owners.get('leadership')?.add(leadership)
    })
    while (!member.quiet.aborted) {
      const timeoutMs = member.random.pick([50, 1_000, 30_000])
      try {
        await app.lock('a/b', (held) => own(member, 'lock', held), { timeoutMs })
      } catch (error) {
        run.note(`member ${member.id}: ${String(error)}`)
      }
      await member.clock.sleep(member.random.integer(1, 500))
    }
    const untilMs = run.clock.now() + settleMs
    await app.lock('a/b', (held) => own(member, 'lock', held), { timeoutMs: settleMs })
    while (!isLedAfterFaults() && run.clock.now() < untilMs) await run.clock.sleep(100)
    run.require(isLedAfterFaults(), 'somebody leads after the faults')
  }
  return {
    work: async (member) => {
      const { clock } = member
      const entropy = { fraction: () => member.random.integer(0, 999) / 1_000, id: ids(member) }
      const onError = (error: unknown): void => run.note(`member ${member.id}: ${String(error)}`)
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
      await work(member, app)
      await app.close({ timeoutMs: 60_000 })
    },
    check: async (session) => {
      const app = await join(() => Promise.resolve(session), '/app', { clock: run.clock })
      const ran = await app.tryLock('a/b', () => true, { timeoutMs: 10_000 })
      run.require(ran?.result === true, 'the lock is free after all have closed')
    },
  }
}

function ids(member: Member): () => string {
  let count = 0
  return () => {
    count += 1
    return `${member.id}${count}`.padStart(32, '0')
  }
}
