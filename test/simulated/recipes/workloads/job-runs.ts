/**
 * A job of an `App` with retries and limits, which an operator pauses and starts, in members that close and join again.
 *
 * | feature | safety | liveness |
 * |---|---|---|
 * | retry | attempts are numbered without a repeat, keep their backoff, and never follow a success | each scheduled time ends as done, or with its attempts used up |
 * | time limit | no signal aborts for it earlier; an abandoned function is followed by a higher token | signals abort in time, and the job catches up although functions hang |
 * | pause | only requested runs begin during it | the job catches up afterwards |
 * | run now | a request begins at most one run | each request is served |
 * | history | it has the attempts in their order, once | it has all of them |
 * | grace | no run is aborted or begun during it; an attempt that the close interrupts does not count | `close()` ends |
 */
import { JobControl, join, type App, type JobRecord, type JobRun } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const everyMs = 5_000
const graceMs = 600
const options = {
  missed: 'all',
  retry: { attempts: 3, backoffMs: 200 },
  maxRunMs: 1_000,
  abandonAfterMs: 300,
  historySize: 100,
} as const

/** What has happened in one seed. */
interface Ledger {
  readonly run: Run
  /** The calls of the function, in their order. */
  readonly calls: JobRun[]
  readonly running: Set<JobRun>
  /** The zxids between which the job was paused. */
  readonly pauses: (readonly [from: number, upTo: number])[]
  requestCount: number
}

/** One start of a member's process. */
interface Life {
  /** When `close()` was called, in true time. */
  closingMs: number
  runningCount: number
  /** How many runs may begin after that: one whose transaction was underway. */
  mayBeginCount: number
}

const keyOf = ({ isManual, plannedAt }: JobRun | JobRecord): string =>
  `${isManual ? 'request' : 'time'} ${plannedAt.getTime()}`
const isClosed = ({ reason }: AbortSignal): boolean =>
  String((reason as Error).cause).includes('the app is closing')
const nameOf = (one: JobRun | JobRecord): string => `${keyOf(one)} #${one.attempt}`

export const recipe: Recipe = (run) => {
  const ledger: Ledger = { run, calls: [], running: new Set(), pauses: [], requestCount: 0 }
  const stopping = new AbortController()
  return {
    work: async (member) => {
      const working = serve(ledger, member, stopping.signal)
      working.catch(() => undefined)
      if (member.id === 1) {
        await operate(ledger, member)
        // If it never does, the members do not settle.
        while (run.clock.now() - lastTimeMs(ledger) > everyMs / 2) await run.clock.sleep(500)
        stopping.abort()
      }
      await working
    },
    check: async (session) => {
      const control = new JobControl(session, '/shop/jobs/a')
      const history = (await control.history({ read: 'linearizable' })).toReversed()
      checkHistory(ledger, history)
    },
  }
}

function joinAs(member: Member): Promise<App> {
  const { id, clock, entropy } = member
  const joining = { id: String(id), clock, entropy, onError: () => undefined }
  return join(() => member.connect(), '/shop', { ...joining, onWait: () => undefined })
}

/** Returns the last scheduled time that the function was called for. */
function lastTimeMs({ calls }: Ledger): number {
  return calls.findLast(({ isManual }) => !isManual)?.plannedAt.getTime() ?? 0
}

/** Runs the job, in one process after the other. */
async function serve(ledger: Ledger, member: Member, stopping: AbortSignal): Promise<void> {
  const { run } = ledger
  while (!stopping.aborted) {
    const app = await joinAs(member)
    const life: Life = { closingMs: Infinity, runningCount: 0, mayBeginCount: Infinity }
    app.schedule('a', { everyMs }, (job) => act(ledger, member, life, job), options)
    const lifeMs = member.quiet.aborted ? 200_000 : member.random.integer(2_000, 20_000)
    await member.clock.sleep(lifeMs, stopping).catch(() => undefined)
    // Most closes would miss the runs otherwise.
    for (
      let count = 0;
      count < 50 && life.runningCount === 0 && !member.quiet.aborted;
      count += 1
    ) {
      await member.clock.sleep(100)
    }
    life.closingMs = run.clock.now()
    life.mayBeginCount = life.runningCount === 0 ? 1 : 0
    run.note(`member ${member.id} closes`)
    // Without a quorum it rejects.
    await app.close({ graceMs, timeoutMs: 2_000 }).catch(() => undefined)
    const tookMs = run.clock.now() - life.closingMs
    run.require(tookMs <= graceMs + 2_010, `close() ends in time, but took ${tookMs} ms`)
  }
}

async function act(ledger: Ledger, member: Member, life: Life, job: JobRun): Promise<void> {
  const { run, calls, running } = ledger
  const { signal } = job
  const beganMs = run.clock.now()
  run.note(`member ${member.id} runs ${nameOf(job)} with token ${job.token}`)
  run.require(job.token > (calls.at(-1)?.token ?? 0n), 'each attempt has a higher token')
  run.require((life.mayBeginCount -= 1) >= 0, 'no run begins during the grace of close()')
  const certain = [...running].filter((one) => !one.signal.aborted)
  run.require(certain.length === 0, 'one attempt at a time')
  calls.push(job)
  signal.addEventListener('abort', () => {
    const [reason, nowMs] = [String(signal.reason), run.clock.now() + 1]
    const isEarly = reason.includes('maxRunMs')
      ? nowMs < beganMs + options.maxRunMs
      : isClosed(signal) && nowMs < life.closingMs + graceMs
    run.require(!isEarly, `a run gets its time, but was aborted: ${reason}`)
  })
  running.add(job)
  life.runningCount += 1
  try {
    const isSlow = member.random.chance(0.15)
    await member.clock.sleep(isSlow ? options.maxRunMs + 10 : member.random.integer(1, 500))
    run.require(!isSlow || signal.aborted, 'the signal aborts after maxRunMs')
  } finally {
    life.runningCount -= 1
    running.delete(job)
  }
  if (signal.aborted && member.random.chance(0.5)) await new Promise(() => undefined)
  signal.throwIfAborted()
  if (member.random.chance(0.3)) throw new Error('the function has failed')
}

/** Pauses the job, sometimes asks for a run and waits for it, and resumes the job, until the faults end. */
async function operate(ledger: Ledger, member: Member): Promise<void> {
  const { clock, entropy, random } = member
  const app = await joinAs(member)
  const repeat = async <T>(call: (control: JobControl) => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await call(new JobControl(await app.session(), '/shop/jobs/a', { clock, entropy }))
      } catch {
        // The session has ended, or no member has created the job yet.
        await clock.sleep(200)
      }
    }
  }
  const zxid = (): Promise<number> => repeat(async () => (await app.session()).sync())
  // By name: two attempts can begin in the same millisecond, by the clocks of their members.
  const last = async (): Promise<string | undefined> => {
    const record = await repeat((control) => control.lastRun({ read: 'linearizable' }))
    return record && nameOf(record)
  }
  const requestRate = random.pick([0, 0.5, 1])
  while (!member.quiet.aborted) {
    await clock.sleep(random.integer(1_000, 8_000))
    // Often just when the members begin a run.
    if (random.chance(0.5)) await clock.sleep(everyMs - (clock.now() % everyMs))
    await repeat((control) => control.pause())
    const from = await zxid()
    ledger.run.note(`paused at ${from}`)
    if (random.chance(requestRate)) {
      const before = await last()
      await repeat((control) => ((ledger.requestCount += 1), control.runNow()))
      ledger.run.note('requested')
      while ((await last()) === before) await clock.sleep(200)
    }
    await clock.sleep(random.integer(1, 4_000))
    ledger.pauses.push([from, await zxid()])
    await repeat((control) => control.resume())
    ledger.run.note('resumed')
  }
  await app.close()
}

/** `history` has the oldest attempt first. */
function checkHistory(ledger: Ledger, history: readonly JobRecord[]): void {
  const { run, calls, pauses, requestCount } = ledger
  const { attempts, backoffMs } = options.retry
  const [kept, called] = [history.map(nameOf), calls.map(nameOf)]
  run.require(kept.length <= options.historySize, 'the history has room for the whole seed')
  run.require(new Set(called).size === called.length, `no attempt runs twice: ${called.join()}`)
  const keptCalls = kept.filter((name) => called.includes(name)).join()
  run.require(keptCalls === called.join(), `the history has all attempts: ${kept.join()}`)
  const closed = calls.filter(({ signal }) => signal.aborted && isClosed(signal)).map(nameOf)
  /** The attempts of the run so far, without those that a close has interrupted. */
  let counted = 0
  for (const [at, one] of history.entries()) {
    const before = history[at - 1]
    if (before?.attempt === 1) counted = 0
    const isClosing = before?.endedAt !== undefined && closed.includes(nameOf(before))
    const backoffPower = counted
    if (!isClosing) counted += 1
    const isOver = before === undefined || before.state === 'done' || counted === attempts
    const expected = isOver ? `${keyOf(one)} #1` : `${keyOf(before)} #${before.attempt + 1}`
    run.require(nameOf(one) === expected, `${expected} is next, but there is ${nameOf(one)}`)
    if (isOver || requestCount > 0) continue
    const waitedMs = one.startedAt.getTime() - (before.endedAt ?? before.startedAt).getTime()
    const leastMs = backoffMs * 2 ** backoffPower - 1
    run.require(waitedMs >= leastMs, `${nameOf(one)} keeps its backoff, but waited ${waitedMs} ms`)
  }
  const firsts = history.filter(({ attempt }) => attempt === 1)
  const times = firsts.filter((one) => !one.isManual).map((one) => one.plannedAt.getTime())
  const isComplete = times.every((ms, at) => ms === (times[0] ?? 0) + at * everyMs)
  run.require(isComplete && times.length > 5, `each scheduled time runs once: ${times.join()}`)
  const paused = calls.filter(({ token }) => pauses.some(([a, b]) => token > a && token <= b))
  const count = Math.max(paused.length, firsts.length - times.length)
  run.require(
    count <= requestCount,
    `${count} runs needed a request, but there were ${requestCount}`,
  )
}
