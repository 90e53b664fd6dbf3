/** The function of every job: it performs the job's tree with plain promises, and tells the checks what it sees. */
import type { QueueJob } from 'conclave/recipes'
import { hang } from '../../members-of.ts'
import {
  checkChildOutcome,
  checkDeadline,
  checkEvent,
  checkExecution,
  checkStart,
  checkStepOutcome,
  formatEvent,
  textOfError,
} from './checks.ts'
import type { JobEvent, JobRecord, Ledger } from './ledger.ts'
import type { Operator } from './operator.ts'
import type { Family, Step, Tree, Wait } from './plan.ts'
import type { Process } from './process.ts'
import { signalNames, waitNames } from './signals.ts'

/** One run of a job's function. */
export class Run {
  readonly #ledger: Ledger
  readonly #operator: Operator
  readonly #process: Process
  readonly #job: QueueJob<string>
  readonly #record: JobRecord
  /** Tells the runs before a `retry` from those after it. */
  readonly #forgotten: JobRecord['forgotten']
  readonly #interruption = Promise.withResolvers<never>()
  #eventCount = 0
  #newOutcomeCount = 0
  #hasEnded = false

  constructor(ledger: Ledger, operator: Operator, process: Process, job: QueueJob<string>) {
    this.#ledger = ledger
    this.#operator = operator
    this.#process = process
    this.#job = job
    this.#record = ledger.jobs.get(job.data)!
    this.#forgotten = this.#record.forgotten
  }

  async perform(): Promise<string> {
    const record = this.#record
    if (this.#isOver()) return hang()
    this.#ledger.note(record, `runs in ${this.#process.name}`)
    checkStart(this.#ledger, record, this.#job.id)
    if (record.history.length === 0) this.#operator.onFirstRun(record)
    try {
      const text = await Promise.race([this.#evaluate(record.tree), this.#interruption.promise])
      this.#see({ type: 'returns', name: '', text })
      return text
    } catch (error) {
      this.#see({ type: 'throws', name: '', text: textOfError(error) })
      throw error
    } finally {
      this.#hasEnded = true
    }
  }

  #isOver(): boolean {
    return this.#hasEnded || this.#process.isDead || this.#forgotten !== this.#record.forgotten
  }

  async #evaluate(tree: Tree): Promise<string> {
    const evaluateAll = (parts: readonly Tree[]) => parts.map((part) => this.#evaluate(part))
    switch (tree.type) {
      case 'step':
        return this.#step(tree)
      case 'sleep':
        return this.#call(
          tree.name,
          () => this.#job.sleep(tree.name, tree.ms).then(() => 'slept'),
          ({ type }) => type === 'gets' && this.#checkDeadline(tree.name, tree.ms),
        )
      case 'wait':
        return this.#wait(tree)
      case 'run':
      case 'runAll':
        return this.#family(tree)
      case 'sequence': {
        const texts: string[] = []
        for (const part of tree.parts) texts.push(await this.#evaluate(part))
        return `[${texts.join()}]`
      }
      case 'all':
        return `[${(await Promise.all(evaluateAll(tree.parts))).join()}]`
      case 'allSettled':
        return `[${(await Promise.allSettled(evaluateAll(tree.parts))).map(textOf).join()}]`
      case 'race':
        return Promise.race(evaluateAll(tree.parts))
      case 'any':
        return Promise.any(evaluateAll(tree.parts))
      case 'try':
        try {
          return await this.#evaluate(tree.parts[0])
        } catch (error) {
          const text = await this.#evaluate(tree.parts[1])
          if (tree.rethrows) throw error
          return text
        }
    }
  }

  #step(step: Step): Promise<string> {
    const { name, attempts } = step
    const options = attempts === undefined ? {} : { retry: { attempts, backoffMs: 50 } }
    return this.#call(
      name,
      () => this.#job.step(name, () => this.#execute(step), options),
      (outcome) => checkStepOutcome(this.#ledger, this.#record, step, outcome),
    )
  }

  /** Each execution has another outcome, so that a replay shows which one was saved. */
  async #execute(step: Step): Promise<string> {
    const [ledger, record, process, job] = [this.#ledger, this.#record, this.#process, this.#job]
    if (process.isDead) return hang()
    const { name, ms, throws } = step
    const { attempt } = job
    const text = `${name} attempt ${attempt} #${(record.executionCount += 1)}`
    const isOrphan = (): boolean => process.isDead || job.signal.aborted
    const execution = { name, process, startMs: ledger.nowMs, endMs: Infinity, isOrphan }
    ledger.note(record, `begins ${text}`)
    checkExecution(ledger, record, step, execution)
    record.executions.push(execution)
    if (ms > 0) await process.sleep(ms)
    execution.endMs = ledger.nowMs
    ledger.note(record, `ends ${text}`)
    if (throws === 'fatal') throw job.fatal(new Error(`planned: ${text}`))
    if (attempt <= throws) throw new Error(`planned: ${text}`)
    return text
  }

  async #wait(wait: Wait): Promise<string> {
    const { timeoutMs, count } = wait
    const options = count === undefined ? { timeoutMs } : { timeoutMs, signals: signalNames(wait) }
    const texts: string[] = []
    for (const name of waitNames(wait)) {
      const waitFor = async (): Promise<string> => {
        this.#operator.sendSignals(this.#record, wait)
        const result = await this.#job.waitFor<string>(name, options)
        return result.timedOut ? 'timeout' : `${result.signal ?? name}=${result.value}`
      }
      const check = ({ text }: JobEvent) =>
        text === 'timeout' && this.#checkDeadline(name, timeoutMs)
      texts.push(await this.#call(name, waitFor, check))
    }
    return texts.join('+')
  }

  #family({ type, name, queue, parts }: Family): Promise<string> {
    const ledger = this.#ledger
    const children = parts.map((part, at) => ledger.child(this.#record, name, at, part, queue))
    const target = this.#process.queue(queue)
    if (type === 'run') {
      const child = children[0]!
      return this.#call(
        name,
        () => this.#job.run(name, target, child.key),
        (got) =>
          checkChildOutcome(ledger, child, got.type === 'gets' ? 'returns' : 'throws', got.text),
      )
    }
    const jobs = children.map(({ key }) => ({ data: key }))
    return this.#call(name, async () => {
      const outcomes = await this.#job.runAll(name, target, jobs)
      for (const [at, child] of children.entries()) {
        const one = outcomes[at]!
        checkChildOutcome(
          ledger,
          child,
          one.status === 'fulfilled' ? 'returns' : 'throws',
          textOf(one),
        )
      }
      return `[${outcomes.map(textOf).join()}]`
    })
  }

  /** Makes a durable call. `check` gets its outcome, in the first run that sees it. */
  async #call(
    name: string,
    begin: () => Promise<string>,
    check?: (outcome: JobEvent) => unknown,
  ): Promise<string> {
    if (this.#isOver()) return hang()
    this.#see({ type: 'calls', name, text: '' })
    const [settled] = await Promise.allSettled([begin()])
    const type = settled.status === 'fulfilled' ? 'gets' : 'catches'
    const outcome: JobEvent = { type, name, text: textOf(settled) }
    if (this.#see(outcome)) {
      check?.(outcome)
      if ((this.#newOutcomeCount += 1) === this.#record.workflow.replayAfter) this.#forceReplay()
    }
    if (this.#isOver()) return hang()
    if (settled.status === 'rejected') throw settled.reason
    return settled.value
  }

  /** Returns true if no run has seen this before. */
  #see(event: JobEvent): boolean {
    if (this.#isOver()) return false
    this.#eventCount += 1
    const isNew = this.#eventCount > this.#record.history.length
    if (isNew) this.#ledger.note(this.#record, formatEvent(event))
    return checkEvent(this.#ledger, this.#record, this.#eventCount - 1, event)
  }

  #forceReplay(): void {
    this.#ledger.note(this.#record, 'throws job.later(0)')
    this.#hasEnded = true
    this.#interruption.reject(this.#job.later(0))
  }

  #checkDeadline(name: string, ms: number): void {
    checkDeadline(this.#ledger, this.#record, name, ms)
  }
}

function textOf(settled: PromiseSettledResult<string>): string {
  return settled.status === 'fulfilled' ? settled.value : textOfError(settled.reason)
}
