/**
 * `schedules`: members set, change and delete stored schedules while they run them, and leave and join again. Each attempt for
 * a scheduled time runs at most once, in rising order, never two of a schedule at a time, and never more than `concurrency`
 * in a member. No run begins with a schedule that was replaced or deleted before.
 *
 * Liveness: after the faults each schedule catches up. With `retry`, no scheduled time is left out, and each ends as done.
 */
import { join, type App, type PlanRun, type Schedules } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const everyMs = 5_000
const concurrency = 2
const settleMs = 90_000
/** So many that no scheduled time uses them up. */
const retry = { attempts: 50, backoffMs: 100, maxBackoffMs: 400 }

/** `life` changes when the schedule is deleted, `revision` with each write. */
interface Data {
  readonly life: number
  readonly revision: number
}

/** What has happened to a schedule since it was set for the first time. */
interface Life {
  last?: PlanRun<Data>
  doneMs: number
}

/** An app with its schedules. */
interface Joined {
  readonly app: App
  readonly schedules: Schedules<Data>
}

/** What all members of a run have done. */
interface Ledger {
  readonly run: Run
  readonly lives: Map<number, Life>
  /** The schedules that exist, each written by one member. */
  readonly present: Map<string, Data>
  /** No run with an earlier revision of the key may begin after the zxid. */
  readonly writes: { key: string; revision: number; zxid: bigint }[]
  readonly begun: PlanRun<Data>[]
  revision: number
  hasRetry?: boolean
}

export const recipe: Recipe = (run) => {
  const ledger: Ledger = {
    run,
    lives: new Map(),
    present: new Map(),
    writes: [],
    begun: [],
    revision: 0,
  }
  let busyCount = 0

  return {
    work: async (member) => {
      const { id, clock, random, quiet } = member
      const keys = ['a', 'b'].map((letter) => `${letter}/${id}`)
      busyCount += 1
      ledger.hasRetry ??= random.chance(0.5)
      let joined = await joinAs(ledger, member)
      for (const key of keys) await edit(ledger, joined, key, false)
      while (!quiet.aborted) {
        // At a scheduled time by this clock, so that the write races with a run.
        await clock.sleep(everyMs - (clock.now() % everyMs))
        await edit(ledger, joined, random.pick(keys), random.chance(0.2))
        if (random.chance(0.85)) continue
        run.note(`member ${id} leaves`)
        // Rejects if the peer crashes meanwhile.
        await joined.app
          .close({ timeoutMs: 60_000, graceMs: random.pick([0, 3_000]) })
          .catch(() => undefined)
        joined = await joinAs(ledger, member)
      }
      await catchUp(ledger)
      busyCount -= 1
      while (busyCount > 0) await run.clock.sleep(100)
      await joined.app.close({ timeoutMs: 60_000 })
    },
    check: async () => {
      for (const { key, data, token } of ledger.begun) {
        const isOutdated = ledger.writes.some(
          (one) => one.key === key && one.revision > data.revision && one.zxid < token,
        )
        run.require(
          !isOutdated,
          `${key} does not begin with revision ${data.revision} after the next`,
        )
      }
    },
  }
}

async function act(
  ledger: Ledger,
  { id, clock, random, quiet }: Member,
  job: PlanRun<Data>,
): Promise<void> {
  const { run, lives, begun, hasRetry } = ledger
  const { key, attempt } = job
  const life = lives.get(job.data.life)!
  const plannedMs = job.plannedAt.getTime()
  const lastMs = life.last?.plannedAt.getTime() ?? 0
  run.note(`member ${id} runs ${key} for ${plannedMs % 1_000_000}, attempt ${attempt}`)
  const isLater = plannedMs > lastMs || (plannedMs === lastMs && attempt > life.last!.attempt)
  run.require(isLater, `attempt ${attempt} of ${key} for ${plannedMs} runs once`)
  run.require(life.last?.signal.aborted !== false, `${key} has one run at a time`)
  if (hasRetry === true && lastMs > 0 && plannedMs > lastMs) {
    const isNext = life.doneMs === lastMs && plannedMs === lastMs + everyMs
    run.require(isNext, `each time of ${key} ends as done, but ${plannedMs} follows ${life.doneMs}`)
  }
  life.last = job
  begun.push(job)
  await clock.sleep(random.integer(1, quiet.aborted ? 100 : 2_500), job.signal)
  if (random.chance(0.2)) throw new Error('the function has failed')
  life.doneMs = Math.max(life.doneMs, plannedMs)
}

async function joinAs(ledger: Ledger, member: Member): Promise<Joined> {
  const { run, hasRetry } = ledger
  const { clock, entropy } = member
  const onError = (): void => undefined
  const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
  let runningCount = 0
  const counted = async (job: PlanRun<Data>): Promise<void> => {
    runningCount += 1
    run.require(runningCount <= concurrency, `a member has at most ${concurrency} runs`)
    await act(ledger, member, job).finally(() => (runningCount -= 1))
  }
  const options = { concurrency, missed: 'all', retry: hasRetry ? retry : undefined } as const
  return { app, schedules: app.schedules('all', counted, options) }
}

async function edit(
  ledger: Ledger,
  { app, schedules }: Joined,
  key: string,
  isDeletion: boolean,
): Promise<void> {
  const { run, lives, present, writes } = ledger
  const revision = (ledger.revision += 1)
  const data = { life: present.get(key)?.life ?? revision, revision }
  if (!lives.has(data.life)) lives.set(data.life, { doneMs: 0 })
  if (isDeletion) present.delete(key)
  else present.set(key, data)
  await (isDeletion ? schedules.delete(key) : schedules.set(key, { everyMs }, { data }))
  run.note(`${key} is ${isDeletion ? 'deleted' : 'set'} with revision ${data.revision}`)
  const zxid = await app
    .session()
    .then((session) => session.sync())
    .catch(() => undefined)
  if (zxid !== undefined) writes.push({ key, revision: data.revision, zxid: BigInt(zxid) })
}

async function catchUp(ledger: Ledger): Promise<void> {
  const { run, lives, present } = ledger
  const quietMs = run.clock.now()
  const late = (): string[] =>
    [...present].filter(([, { life }]) => lives.get(life)!.doneMs < quietMs).map(([key]) => key)
  while (late().length > 0 && run.clock.now() < quietMs + settleMs) await run.clock.sleep(100)
  run.require(late().length === 0, `all schedules catch up, but not ${late().join(', ')}`)
}
