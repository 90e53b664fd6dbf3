/**
 * How work ends, in members that close and join again.
 *
 * - Every scheduled time of a job and of a stored schedule is displaced by a run, or ends as done, or as a loss that is recorded and reported. A run that
 *   counts as done has done all of its work.
 * - Every call of a lock or of `once` settles in bounded time after its function has ended. A handle that was lost is reported.
 */
import {
  JobControl,
  join,
  PlanControl,
  type App,
  type JobRecord,
  type JobRun,
  type Owner,
} from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const periodsMs = { job: 3_000, plan: 8_000 }
type Kind = keyof typeof periodsMs
/** A session is certain for less than this after its last answer. */
const certainMs = 10_000
/** The time after the faults in which the last runs and reports come. */
const settleMs = 30_000

interface Ledger {
  readonly run: Run
  readonly reports: string[]
  /** The scheduled times whose function has done all of its work, as `job 2023-…`. */
  readonly finished: Set<string>
  options?: {
    readonly missed: 'skip' | 'once'
    readonly retry: { attempts: number; backoffMs: number }
  }
  callCount: number
}

export const recipe: Recipe = (run) => {
  const ledger: Ledger = { run, reports: [], finished: new Set(), callCount: 0 }
  let quietMs = Infinity
  return {
    async work(member) {
      const { random, quiet } = member
      ledger.options ??= {
        missed: random.pick(['skip', 'once'] as const),
        retry: { attempts: random.pick([1, 2]), backoffMs: 200 },
      }
      quiet.addEventListener('abort', () => (quietMs = run.clock.now()))
      while (run.clock.now() < quietMs + settleMs) await live(ledger, member)
    },
    async check(session) {
      const read = { read: 'linearizable' } as const
      checkTimes(
        ledger,
        'job',
        await new JobControl(session, '/shop/jobs/job').history(read),
        quietMs,
      )
      checkTimes(
        ledger,
        'plan',
        await new PlanControl(session, '/shop/schedules/plans', 'plan').history(read),
        quietMs,
      )
    },
  }
}

/** One start of a member's process. */
async function live(ledger: Ledger, member: Member): Promise<void> {
  const { id, clock, entropy, random, quiet } = member
  const onError = (error: unknown): unknown => ledger.reports.push(String(error))
  const app = await join(() => member.connect(), '/shop', {
    id: String(id),
    clock,
    entropy,
    onError,
  })
  const options = { ...ledger.options, maxLateMs: 1_000, historySize: 100 }
  app.schedule('job', { everyMs: periodsMs.job }, (one) => act(ledger, member, 'job', one), options)
  const schedules = app.schedules('plans', (one) => act(ledger, member, 'plan', one), options)
  await schedules.set('plan', { everyMs: periodsMs.plan })
  const endMs = clock.now() + (quiet.aborted ? settleMs : random.integer(2_000, 25_000))
  while (clock.now() < endMs) {
    await call(ledger, member, app)
    await clock.sleep(random.integer(1, 2_000))
  }
  ledger.run.note(`member ${id} closes`)
  // It rejects if the session only seems to be connected.
  await app.close({ graceMs: quiet.aborted ? 5_000 : random.pick([0, 500]) }).catch(() => undefined)
  if (!quiet.aborted) await clock.sleep(random.pick([0, 6_000]))
}

/** Works in steps, and returns early when the signal aborts. */
async function act(
  { run, finished }: Ledger,
  { id, clock, random, quiet }: Member,
  kind: Kind,
  { signal, plannedAt }: JobRun,
): Promise<void> {
  const name = `${kind} ${plannedAt.toISOString()}`
  run.note(`member ${id} runs ${name}`)
  for (let steps = quiet.aborted ? 1 : random.pick([1, 4, 4, 16]); steps > 0; steps -= 1) {
    await clock.sleep(500)
    if (signal.aborted) return
  }
  if (!quiet.aborted && random.chance(0.15)) throw new Error(`${name} has failed`)
  finished.add(name)
}

/** Makes one call, and requires that it settles in time after its function. */
async function call(ledger: Ledger, { clock, random, isBlocked }: Member, app: App): Promise<void> {
  const { run, reports } = ledger
  const timeoutMs = random.pick([300, 20_000])
  const key = String((ledger.callCount += 1))
  const settled = new AbortController()
  let wasLost = false
  const fn = async (owner: Pick<Owner, 'signal'>, isOnce = false): Promise<void> => {
    await clock.sleep(random.pick([10, 1_000, 4_000]))
    // A `once` that has seen an abort is interrupted, and its call continues.
    if (isOnce && owner.signal.aborted) return
    requireSettling().catch(() => undefined)
  }
  const requireSettling = async (): Promise<void> => {
    const boundMs = Math.min(timeoutMs, certainMs) + 200
    for (let waitedMs = 0; waitedMs < boundMs; waitedMs += isBlocked() ? 0 : 100) {
      await run.clock.sleep(100, settled.signal)
    }
    run.require(false, `call ${key} settles within ${boundMs} ms after its function`)
  }
  const name = `n${key}`
  const options = { timeoutMs }
  const calls = [
    () => app.lock(name, fn, options),
    () => app.lock([name, 'shared'], fn, options),
    () => app.tryLock(name, fn, options),
    () => app.semaphore(name, 2, fn, options),
    () => app.once(name, (owner) => fn(owner, true), options),
    async () => {
      await using held = await app.acquire(name, options)
      await fn(held)
      wasLost = held.signal.aborted
    },
  ]
  await random
    .pick(calls)()
    .catch((error: unknown) => {
      run.require(
        ['TIMEOUT', 'LOCK_LOST'].includes((error as { code: string }).code),
        `only a timeout or a loss fails a call, not ${String(error)}`,
      )
    })
  settled.abort()
  const isReported = reports.some((one) => new RegExp(` ${name}\\b.* was lost`).test(one))
  run.require(isReported || !(wasLost as boolean), `the loss of ${name} is reported`)
}

function checkTimes(
  { run, reports, finished, options }: Ledger,
  kind: Kind,
  history: readonly JobRecord[],
  quietMs: number,
): void {
  const timesOf = ({ plannedAt, skipped }: JobRecord): readonly [number, number] => [
    (skipped?.firstAt ?? plannedAt).getTime(),
    plannedAt.getTime(),
  ]
  const doneMs = history.find(({ state }) => state === 'done')?.plannedAt.getTime() ?? 0
  run.require(doneMs > quietMs, `the ${kind} is done again after the faults`)
  const own = reports.filter((one) => one.includes(`the ${kind === 'job' ? kind : 'schedule'} at`))
  // Reports that come together name only the last case.
  const isReported = (at: Date, phrase: string): boolean =>
    own.some(
      (one) =>
        one.includes(phrase) && (one.includes(at.toISOString()) || one.includes('such cases')),
    )
  const firstMs = Math.min(...history.map((one) => timesOf(one)[0]))
  for (let ms = firstMs; ms <= doneMs; ms += periodsMs[kind]) {
    const name = `${kind} ${new Date(ms).toISOString()}`
    const last = history.find((one) => timesOf(one)[0] <= ms && ms <= timesOf(one)[1])
    if (last === undefined) {
      const isDisplaced = history.some(
        ({ plannedAt, endedAt, skipped }) =>
          !skipped && plannedAt.getTime() < ms && ms <= (endedAt?.getTime() ?? 0) + 1_000,
      )
      run.require(isDisplaced, `${name} has a record, unless a run has displaced it`)
      continue
    }
    const { state, attempt, plannedAt, skipped } = last
    if (state === 'done')
      run.require(finished.has(name), `${name} is done only with all of its work`)
    else if (skipped !== undefined)
      run.require(isReported(plannedAt, 'did not run'), `the skipped ${name} is reported`)
    else {
      run.require(attempt >= (options?.retry.attempts ?? 1), `${name} gets all of its attempts`)
      const isTold =
        state === 'failed'
          ? reports.some((one) => one.includes(`${name} has failed`))
          : isReported(plannedAt, 'was interrupted')
      run.require(isTold, `the ${state} ${name} is reported`)
    }
  }
}
