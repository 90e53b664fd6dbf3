/**
 * Jobs with steps, and their model. They share the queue and its limits with the others, but model.ts does not judge them,
 * because nothing tells a function that its attempt was suspended. Their serials are negative.
 *
 * Safety: no saved step runs again, each call returns the same in every replay, and a wait gets the signal that was accepted.
 * A race keeps its winner, a step its last error, and a child its result. No step begins after a cancellation was compensated.
 * Liveness: only its signal ends the wait for the payment, so the queue does not drain if one is lost or wakes nobody.
 */
import type { ListedJob, QueueJob } from 'conclave/recipes'
import type { DisasterStep } from '../disasters.ts'
import type { Run } from '../recipe.ts'
import type { JobResult, QueueProcess } from './process.ts'
import { ignore, type JobData } from './world.ts'

const timeoutsMs = { paid: 86_400_000, review: 300 }
const sleepMs = 400
/** Neither throws nor crashes fail a workflow. */
const retry = { attempts: 1_000, crashes: 1_000, backoffMs: 50, maxBackoffMs: 100 }

type SignalName = keyof typeof timeoutsMs

interface Workflow {
  readonly serial: number
  readonly id: string
  readonly parent: Workflow | undefined
  child?: Workflow
  /** What each call has returned to the function. */
  readonly returned: Map<string, unknown>
  /** The values that were sent for each name, and what the calls of `signal` have answered. */
  readonly sent: Record<SignalName, number[]>
  readonly accepted: Map<SignalName, number>
  readonly refused: Set<unknown>
  isStored: boolean
  isFinished: boolean
  mayBeCancelled: boolean
  /** A restore may have undone its add, its steps and its signals. */
  mayBeRewound: boolean
  /** The true time at which it first went to sleep; `-Infinity` if a jump of the clock or an operator may end that sleep. */
  asleepMs: number | undefined
}

function isCancellation(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'CANCELLED'
}

function dataOf({ serial }: Workflow): JobData {
  return { serial, habit: 'quick', step: 0, padding: '' }
}

export class Workflows {
  readonly #run: Run
  readonly #all: Workflow[] = []
  #valueCount = 0
  #hasJumped = false

  constructor(run: Run) {
    this.#run = run
  }

  /** Adds some workflows. Their signals and cancellations follow in the background, before, during or after their waits. */
  async add(process: QueueProcess): Promise<void> {
    const { member, clock, queue } = process
    const flows = [this.#create(), this.#create()]
    const jobs = flows.map((flow) => ({ data: dataOf(flow), id: flow.id, retry }))
    if ((await queue.addAll(jobs).catch(ignore)) === undefined) return
    const send = async (flow: Workflow): Promise<void> => {
      const names: SignalName[] = ['paid', 'paid']
      // Any signal wakes a job, so this one would hide that the payment has not.
      if (member.random.chance(0.5)) names.push('review')
      for (const name of names) {
        await clock.sleep(member.random.integer(0, member.random.pick([10, 100, 700])))
        // A short timeout loses the reply.
        await this.#signal(process, flow, name, member.random.pick([1, 5_000, 5_000]))
      }
    }
    for (const flow of flows) {
      flow.isStored = true
      send(flow).catch(ignore)
      if (member.random.chance(0.4)) this.#cancel(process, flow).catch(ignore)
    }
  }

  /** The function of the workers. */
  async perform(process: QueueProcess, job: QueueJob<JobData>): Promise<JobResult> {
    const flow = this.#all[-job.data.serial - 1]!
    if (flow.parent !== undefined) return { serial: await this.#step(process, job, flow, 'wrap') }
    try {
      await this.#collectPayment(process, job, flow)
      await this.#deliver(process, job, flow)
      this.#onReturned(flow, 'the ending', 'shipped')
    } catch (error) {
      const isExpected = isCancellation(error) && flow.mayBeCancelled
      this.#require(flow, isExpected, `does not catch ${String(error)}`)
      this.#run.note(`${flow.id} is cancelled after [${[...flow.returned.keys()].join()}]`)
      this.#onReturned(flow, 'the ending', 'cancelled')
      await this.#step(process, job, flow, 'undo')
    }
    flow.isFinished = true
    return { serial: flow.serial }
  }

  /** Helps a workflow that has a long delay left, unless it should have been woken. */
  async hurry(process: QueueProcess, serial: number, { step }: ListedJob): Promise<void> {
    const flow = this.#all[-serial - 1]!
    if (step?.type === 'waitFor') {
      const name = step.name as SignalName
      if (!flow.accepted.has(name) || flow.mayBeRewound)
        await this.#signal(process, flow, name, 2_000)
      return
    }
    flow.asleepMs = -Infinity
    await process.queue.retry(flow.id, { timeoutMs: 2_000 })
  }

  onDisaster(step: DisasterStep): void {
    this.#hasJumped ||= step === 'jump'
    if (step === 'restore') for (const flow of this.#all) flow.mayBeRewound = true
  }

  /** Call this once the queue is idle. */
  checkEnds(): void {
    for (const flow of this.#all) {
      // A cancelled job that has saved nothing fails without a call of its function.
      const mayHaveFailed = flow.mayBeCancelled && flow.returned.size === 0
      this.#require(flow, flow.isFinished || !flow.isStored || mayHaveFailed, 'finishes')
    }
  }

  async #collectPayment(process: QueueProcess, job: QueueJob, flow: Workflow): Promise<void> {
    const step = (name: string): Promise<number> => this.#step(process, job, flow, name)
    const waitFor = async (name: SignalName): Promise<void> => {
      const { value } = await job.waitFor<number>(name, { timeoutMs: timeoutsMs[name] })
      const isSent = value === undefined || flow.sent[name].includes(value)
      this.#require(flow, isSent, `gets a value that was sent as ${name}`)
      this.#onReturned(flow, name, value)
      this.#checkSignal(flow, name)
    }
    const sleep = async (): Promise<void> => {
      flow.asleepMs ??= this.#run.elapsedMs()
      await job.sleep('cool', sleepMs)
      const sleptMs = process.clock.monotonic() - flow.asleepMs
      this.#require(
        flow,
        sleptMs >= sleepMs || this.#hasJumped,
        `sleeps for longer than ${sleptMs} ms`,
      )
    }
    await step('charge')
    await Promise.all([waitFor('paid'), step('reserve')])
    await Promise.all([sleep(), waitFor('review')])
  }

  async #deliver(process: QueueProcess, job: QueueJob, flow: Workflow): Promise<void> {
    const step = (name: string): Promise<number> => this.#step(process, job, flow, name)
    const decline = async (): Promise<never> => {
      throw new Error(`declined as ${await this.#act(process, flow, 'insure')}`)
    }
    const winner = await Promise.race([step('quote'), step('bid'), job.sleep('patience', 100)])
    this.#onReturned(flow, 'the race', winner)
    try {
      await job.step('insure', decline, { retry: { ...retry, attempts: 2 } })
    } catch (error) {
      if (isCancellation(error)) throw error
      this.#onReturned(flow, 'insure', String(error))
      await step('refund')
    }
    const child = (flow.child ??= this.#create(flow))
    const { serial } = await job.run('pack', process.queue, dataOf(child), { id: child.id, retry })
    this.#require(flow, serial === child.returned.get('wrap'), 'gets the result of its child')
    await step('ship')
  }

  async #step(process: QueueProcess, job: QueueJob, flow: Workflow, name: string): Promise<number> {
    const value = await job.step(name, () => this.#act(process, flow, name))
    this.#onReturned(flow, name, value)
    return value
  }

  #create(parent?: Workflow): Workflow {
    const serial = -this.#all.length - 1
    const flow: Workflow = {
      serial,
      id: `workflow ${-serial}`,
      parent,
      returned: new Map(),
      sent: { paid: [], review: [] },
      accepted: new Map(),
      refused: new Set(),
      isStored: false,
      isFinished: false,
      mayBeCancelled: false,
      mayBeRewound: parent?.mayBeRewound ?? false,
      asleepMs: undefined,
    }
    this.#all.push(flow)
    return flow
  }

  /** The function of a step. Each run has a result of its own. */
  async #act(process: QueueProcess, flow: Workflow, name: string): Promise<number> {
    const { world, member, clock } = process
    const { random, quiet } = member
    this.#run.note(`member ${member.id} runs step ${name} of ${flow.id}`)
    this.#require(flow, !flow.returned.has(name), `does not run its saved step ${name} again`)
    const isUndone = (flow.parent ?? flow).returned.has('undo')
    this.#require(flow, !isUndone, `does not run ${name} after the compensation`)
    const mayHarm = !quiet.aborted && random.chance(0.02)
    if (mayHarm && world.rules.habits.includes('freezing')) clock.block(12_000)
    else if (mayHarm && world.rules.habits.includes('deadly')) process.kill()
    if (random.chance(0.5)) await clock.sleep(random.integer(1, 300))
    if (random.chance(0.1)) throw new Error('the step has failed')
    return (this.#valueCount += 1)
  }

  async #cancel({ member, clock, queue }: QueueProcess, flow: Workflow): Promise<void> {
    await clock.sleep(member.random.integer(0, 1_500))
    flow.mayBeCancelled = true
    const timeoutMs = member.random.pick([1, 5_000, 5_000])
    const isCancelled = await queue.cancel(flow.id, { timeoutMs }).catch(ignore)
    this.#run.note(`member ${member.id} cancels ${flow.id}: ${String(isCancelled)}`)
  }

  async #signal(
    { member, queue }: QueueProcess,
    flow: Workflow,
    name: SignalName,
    timeoutMs: number,
  ): Promise<void> {
    const value = (this.#valueCount += 1)
    // The first signal of a name counts.
    if (!flow.accepted.has(name)) flow.sent[name].push(value)
    const isAccepted = await queue.signal(flow.id, name, value, { timeoutMs }).catch(ignore)
    this.#run.note(`member ${member.id} signals ${name} to ${flow.id}: ${String(isAccepted)}`)
    this.#require(flow, !isAccepted || !flow.accepted.has(name), `accepts one value for ${name}`)
    if (isAccepted === true) flow.accepted.set(name, value)
    else if (isAccepted === false) flow.refused.add(value)
    this.#checkSignal(flow, name)
  }

  #onReturned(flow: Workflow, name: string, value: unknown): void {
    const isSame = !flow.returned.has(name) || flow.returned.get(name) === value
    this.#require(flow, isSame, `gets the same from ${name} in each replay`)
    flow.returned.set(name, value)
  }

  #checkSignal(flow: Workflow, name: SignalName): void {
    if (!flow.returned.has(name)) return
    const value = flow.returned.get(name)
    this.#require(flow, value === (flow.accepted.get(name) ?? value), `gets its signal ${name}`)
    this.#require(flow, !flow.refused.has(value), `gets no refused signal ${name}`)
  }

  #require({ id, mayBeRewound }: Workflow, condition: boolean, promise: string): void {
    if (!condition && !mayBeRewound) this.#run.require(false, `${id} ${promise}`)
  }
}
