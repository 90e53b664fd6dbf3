/** Runs a plan on an ensemble of its own, in virtual time. */
import { ensemble } from '@conclave/testing'
import { inflict } from './faults.ts'
import { checkEndings, findLeftovers, isDrained } from './final-checks.ts'
import { Run } from './interpreter.ts'
import { Ledger, type Violation } from './ledger.ts'
import { Operator } from './operator.ts'
import { queueNames, type Plan } from './plan.ts'
import { Process } from './process.ts'
import { Tasks } from './tasks.ts'

/** Each crash in a row delays a job by five minutes. */
const endingMs = 3_600_000
const cleaningMs = 300_000

export interface Round {
  readonly ledger: Ledger
  readonly violation: Violation | undefined
}

export async function runRound(plan: Plan): Promise<Round> {
  await using group = await ensemble({ peers: 1, seed: plan.seed })
  const ledger = new Ledger(plan, group)
  const tasks = new Tasks(group.clock, ledger)
  let processCount = 0
  const start = (name: string, lossRate: number): Promise<Process> =>
    new Process(`${name}${(processCount += 1)}`, group, ledger).start(lossRate)
  const observer = await start('observer', 0)
  const operator = new Operator(ledger, tasks, observer, await start('sender', plan.lossRate))
  const startWorker = async (): Promise<Process> => {
    const worker = await start('worker', plan.lossRate)
    worker.work((job) => new Run(ledger, operator, worker, job).perform(), plan.concurrency)
    return worker
  }
  /** Returns false if the time is over, or an invariant is broken. */
  const until = async (condition: () => Promise<boolean>, withinMs: number): Promise<boolean> => {
    const fromMs = ledger.nowMs
    while (ledger.violation === undefined && ledger.nowMs < fromMs + withinMs) {
      if (await condition()) return true
      await group.advance(Math.ceil(1_000 + (ledger.nowMs - fromMs) / 2))
    }
    return false
  }
  // A job in one queue can add one to the other between their counts.
  const hasEnded = async (): Promise<boolean> =>
    tasks.count === 0 && (await isDrained(observer)) && (await isDrained(observer))

  await operator.addWorkflows()
  const workers = await Array.fromAsync({ length: plan.workerCount }, startWorker)
  tasks.begin(() => inflict(plan.faults, workers, startWorker, { ledger, tasks }))
  let isOver = await until(hasEnded, endingMs)
  if (isOver && (await operator.retryFailed())) isOver = await until(hasEnded, endingMs)
  await checkEndings(ledger, observer)
  if (!isOver) ledger.violate(undefined, 'every job ends', 'a child or a call of the test has not')

  for (const name of queueNames) await observer.queue(name).clear({ state: 'failed' })
  let left: string[] = []
  if (!(await until(async () => (left = await findLeftovers(observer)).length === 0, cleaningMs)))
    ledger.violate(undefined, 'nothing is left of finished jobs', left.slice(0, 10).join(', '))
  // The ledger may get a further one, when the ensemble closes under the processes.
  return { ledger, violation: ledger.violation }
}
