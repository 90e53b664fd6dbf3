/**
 * `schedules` with more due schedules than slots, so that members claim each other's. In one member the callback can fail always,
 * in another it can hang, and sessions end in the middle of runs. Each attempt runs at most once, a schedule has one run at a
 * time, each run has its own token, and no member exceeds its `concurrency`.
 *
 * Liveness: after the faults every schedule succeeds unless its run hangs, and none waits long while a healthy member has a free slot.
 */
import { join, type PlanRun, type Schedules } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const concurrency = 2
/** So many that no schedule uses them up. */
const retry = { attempts: 1_000, backoffMs: 500, maxBackoffMs: 500 }
/** The clocks of two members differ by up to this. */
const skewMs = 4_000
/** A retry is due by the clock of the member in which the run has failed. */
const maxWaitMs = skewMs + retry.backoffMs + 1_000
/** After the faults, the sessions of crashed peers have expired by then. */
const calmMs = 15_000
const catchUpMs = 60_000

type Role = 'healthy' | 'broken' | 'slow' | 'hanging'

interface ScheduleState {
  last?: PlanRun
  /** The role of the member in which its callback is running. */
  runningIn?: Role | undefined
  isDone: boolean
  /** For how long it has waited beside a free slot, since its last attempt. */
  waitedMs: number
}

/** What all members of a run have done. */
interface Ledger {
  readonly run: Run
  readonly states: Map<string, ScheduleState>
  readonly tokens: Set<bigint>
  readonly workers: { readonly role: Role; runningCount: number }[]
}

export const recipe: Recipe = (run) => {
  const ledger: Ledger = { run, states: new Map(), tokens: new Set(), workers: [] }
  let checked: Promise<void> | undefined
  return {
    work: async (member) => {
      const { id, clock, entropy, random, quiet } = member
      const role =
        id === 1 ? 'healthy' : random.pick<Role>(['healthy', 'broken', 'slow', 'hanging'])
      const worker = { role, runningCount: 0 }
      ledger.workers.push(worker)
      run.note(`member ${id} is ${role}`)
      const app = await join(() => member.connect(), '/app', {
        clock,
        entropy,
        onError: () => undefined,
      })
      const counted = async (job: PlanRun): Promise<void> => {
        run.require(
          (worker.runningCount += 1) <= concurrency,
          `a member has at most ${concurrency} runs`,
        )
        await act(ledger, member, role, job).finally(() => (worker.runningCount -= 1))
      }
      const schedules = app.schedules('all', counted, { concurrency, retry, missed: 'once' })
      while (!quiet.aborted) {
        await addSchedules(ledger, schedules, random.integer(1, 8))
        await clock.sleep(random.integer(100, 1_000))
        if (random.chance(0.15)) {
          run.note(`member ${id} loses its session`)
          await app
            .session()
            .then((session) => session.close())
            .catch(() => undefined)
        }
        await clock.sleep(random.integer(5_000, 20_000), quiet).catch(() => undefined)
      }
      await (checked ??= checkLiveness(ledger, schedules))
      await app.close({ timeoutMs: 60_000 })
    },
  }
}

async function addSchedules(
  { run, states }: Ledger,
  schedules: Schedules,
  count: number,
): Promise<void> {
  const add = (): Promise<void> => {
    const key = String(states.size)
    states.set(key, { isDone: false, waitedMs: 0 })
    return schedules.set(key, new Date(run.clock.now() - skewMs))
  }
  await Promise.all(Array.from({ length: count }, add))
}

async function act(
  { run, states, tokens }: Ledger,
  { id, clock, random }: Member,
  role: Role,
  job: PlanRun,
): Promise<void> {
  const { key, attempt, token } = job
  const state = states.get(key)!
  run.note(`member ${id} runs ${key}, attempt ${attempt}`)
  run.require(attempt > (state.last?.attempt ?? 0), `attempt ${attempt} of ${key} runs once`)
  run.require(state.last?.signal.aborted !== false, `${key} has one run at a time`)
  run.require(!tokens.has(token), `the run of ${key} has a token of its own`)
  tokens.add(token)
  Object.assign(state, { last: job, runningIn: role, waitedMs: 0 })
  try {
    const ms = { healthy: 400, broken: 20, slow: 8_000, hanging: 86_400_000 }[role]
    await clock.sleep(random.integer(ms / 2, ms), job.signal)
    if (role === 'broken') throw new Error('the callback has failed')
    state.isDone = true
  } finally {
    if (state.last === job) state.runningIn = undefined
  }
}

async function checkLiveness(ledger: Ledger, schedules: Schedules): Promise<void> {
  const { run, states, workers } = ledger
  const stepMs = 100
  await run.clock.sleep(calmMs)
  await addSchedules(ledger, schedules, 12)
  for (let ms = 0; ms < catchUpMs; ms += stepMs) {
    const open = [...states].filter(([, one]) => !one.isDone && one.runningIn !== 'hanging')
    if (open.length === 0) return
    const hasFreeSlot = workers.some(
      (one) => one.role === 'healthy' && one.runningCount < concurrency,
    )
    for (const [key, state] of open) {
      if (hasFreeSlot && state.runningIn === undefined) state.waitedMs += stepMs
      run.require(state.waitedMs <= maxWaitMs, `${key} does not wait beside an idle member`)
    }
    await run.clock.sleep(stepMs)
  }
  run.require(false, 'all schedules succeed')
}
