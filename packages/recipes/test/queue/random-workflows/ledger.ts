/** What has happened to each job of a round, across all its runs and processes. */
import type { Plan, QueueName, Tree, Workflow } from './plan.ts'
import type { Process } from './process.ts'

/** What a job's function has done or got. Each run must repeat these. */
export interface JobEvent {
  readonly type: 'calls' | 'gets' | 'catches' | 'returns' | 'throws'
  /** The name of the call; empty for the end of the function. */
  readonly name: string
  readonly text: string
}

/** One call of a step's function. */
export interface Execution {
  readonly name: string
  readonly process: Process
  readonly startMs: number
  endMs: number
  /** Returns true if its run has lost the job, which nobody then has to wait for. */
  readonly isOrphan: () => boolean
}

export interface SentSignal {
  readonly value: string
  /** `unknown` until it is answered, and for a `false` after a try that has rejected, which may have been stored. */
  answer: boolean | 'unknown'
  answeredMs: number
}

export interface Violation {
  readonly rule: string
  readonly message: string
  readonly job: JobRecord | undefined
}

export class JobRecord {
  /** The workflow's id, and for a child the calls that lead to it. It is the data of the job. */
  readonly key: string
  readonly tree: Tree
  readonly queue: QueueName
  readonly workflow: Workflow
  readonly parent: { readonly job: JobRecord; readonly call: string } | undefined
  readonly children: JobRecord[] = []
  /** Known from its first run on. */
  id: string | undefined
  /** The events of the run that has got farthest. */
  readonly history: JobEvent[] = []
  /** When each call was first made. */
  readonly calledMs = new Map<string, number>()
  readonly outcomes = new Map<string, JobEvent>()
  executions: Execution[] = []
  executionCount = 0
  /** By the name of their node. */
  readonly signals = new Map<string, SentSignal[]>()
  /** The calls that it had made when it first got `CANCELLED`. */
  callsBeforeCancel: ReadonlySet<string> | undefined
  /** The errors of steps that `retry` has to forget; `undefined` before a retry. */
  forgotten: ReadonlySet<string> | undefined

  constructor(
    key: string,
    tree: Tree,
    queue: QueueName,
    workflow: Workflow,
    parent?: JobRecord['parent'],
  ) {
    this.key = key
    this.tree = tree
    this.queue = queue
    this.workflow = workflow
    this.parent = parent
    parent?.job.children.push(this)
  }

  /** How its function has ended, if it has. */
  get ending(): JobEvent | undefined {
    const last = this.history.at(-1)
    return last?.name === '' ? last : undefined
  }

  /** Notes a `retry`. All up to the last call stays decided. The errors after that are forgotten, and the results stay. */
  retry(): void {
    const open = this.history.splice(this.history.findLastIndex(({ type }) => type === 'calls') + 1)
    const errors = open.filter(({ type }) => type === 'catches')
    for (const { name } of errors) this.outcomes.delete(name)
    this.forgotten = new Set(errors.map(({ text }) => text))
    this.executions = []
  }
}

export class Ledger {
  readonly jobs = new Map<string, JobRecord>()
  /** Only the first counts, because the others may follow from it. */
  violation: Violation | undefined
  readonly #notes: { readonly ms: number; readonly job?: JobRecord; readonly text: string }[] = []
  readonly #clock: { readonly nowMs: number }
  readonly #startMs: number

  constructor({ workflows }: Plan, clock: { readonly nowMs: number }) {
    this.#clock = clock
    this.#startMs = clock.nowMs
    for (const one of workflows)
      this.jobs.set(one.id, new JobRecord(one.id, one.tree, 'orders', one))
  }

  /** The virtual time since the start of the round. */
  get nowMs(): number {
    return this.#clock.nowMs - this.#startMs
  }

  /** Returns the record of a child, which its parent's first call creates. */
  child(job: JobRecord, call: string, at: number, tree: Tree, queue: QueueName): JobRecord {
    const create = (key: string): JobRecord =>
      new JobRecord(key, tree, queue, job.workflow, { job, call })
    return this.jobs.getOrInsertComputed(`${job.key}/${call}.${at}`, create)
  }

  /** Adds a line to the trace of a job, or without one to that of every job. */
  note(job: JobRecord | undefined, text: string): void {
    if (this.violation === undefined)
      this.#notes.push({ ms: this.nowMs, text, ...(job && { job }) })
  }

  violate(job: JobRecord | undefined, rule: string, message: string): void {
    this.violation ??= { rule, message, job }
  }

  /** Returns what has happened to the processes, and to this workflow with its children. */
  trace(workflow: Workflow | undefined): string[] {
    return this.#notes
      .filter(({ job }) => job === undefined || job.workflow === workflow)
      .map(({ ms, job, text }) => `${ms.toFixed(1).padStart(9)} ${job ? `${job.key} ` : ''}${text}`)
  }
}
