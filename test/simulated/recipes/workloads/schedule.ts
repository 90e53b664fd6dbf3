/**
 * `Schedule`: a scheduled time runs at most once, never two at a time, in rising order. With `all`, none is left out,
 * except by a member that loses its session when it begins a run.
 *
 * Liveness: whatever the function throws, the job has caught up a minute after the faults.
 */
import type { Session } from 'conclave'
import { Schedule, type JobRun } from 'conclave/recipes'
import { eachSession, type Member, type Recipe } from '../recipe.ts'

const everyMs = 2_000
/** A job that has caught up is late by at most an interval, a run, and the error of a clock. */
const maxLateMs = 7_000
/** What functions throw. The record of a run must take all of it. */
const thrown: readonly unknown[] = [
  new Error('the function has failed'),
  Object.assign(new Error(), { message: {} }),
  Object.create(null),
  undefined,
]

export const recipe: Recipe = (run) => {
  const planned: number[] = []
  const running = new Set<JobRun>()
  let leftOutCount = 0
  let lostSessionCount = 0
  const stopping = new AbortController()

  const act = async (member: Member, job: JobRun): Promise<void> => {
    const plannedMs = job.plannedAt.getTime()
    run.note(`member ${member.id} runs ${plannedMs % 1_000_000} with token ${job.token}`)
    const lastMs = planned.at(-1)
    run.require(plannedMs > (lastMs ?? 0), `${plannedMs} runs once, but came after ${lastMs}`)
    leftOutCount += (plannedMs - (lastMs ?? plannedMs - everyMs)) / everyMs - 1
    planned.push(plannedMs)
    running.add(job)
    const certain = [...running].filter(({ signal }) => !signal.aborted)
    run.require(certain.length <= 1, `one run at a time, but there are ${certain.length}`)
    try {
      // Short runs after the faults, so that the job can catch up.
      const maxMs = member.quiet.aborted ? 300 : 3_000
      await member.clock.sleep(member.random.integer(1, maxMs), job.signal)
      if (member.random.chance(0.2)) throw member.random.pick(thrown)
    } finally {
      running.delete(job)
    }
  }

  const stop = (): void => {
    const lateMs = run.clock.now() - (planned.at(-1) ?? 0)
    run.require(lateMs <= maxLateMs, `the job has caught up, but is ${lateMs} ms late`)
    stopping.abort()
  }

  const work = async (member: Member, session: Session): Promise<void> => {
    const { id, clock, entropy } = member
    const options = { id: String(id), clock, entropy, missed: 'all' } as const
    const schedule = new Schedule(session, '/jobs/a', { everyMs }, options)
    try {
      await schedule.run((job) => act(member, job), stopping.signal)
    } catch (error) {
      if (stopping.signal.aborted) return
      run.require(
        session.alive.aborted,
        `a job ends only with its session, not with ${String(error)}`,
      )
      lostSessionCount += 1
      throw error
    }
  }

  return {
    work: async (member) => {
      member.quiet.addEventListener('abort', () => {
        // Time for the runs that were missed during the faults.
        void run.clock.sleep(60_000).then(stop, () => undefined)
      })
      await eachSession(member, (session) => work(member, session))
    },
    check: async () => {
      run.require(
        leftOutCount <= lostSessionCount,
        `${leftOutCount} times were left out, but only ${lostSessionCount} sessions were lost`,
      )
      run.require(planned.length > 10, `the job runs, but only ${planned.length} times`)
    },
  }
}
