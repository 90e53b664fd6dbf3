/** A *plan*: the workflows and the faults of one round, as plain data, so that it can be shrunk and printed. */

export const queueNames = ['orders', 'parts'] as const
export type QueueName = (typeof queueNames)[number]

/** The attempts of a step that has no `retry` of its own. */
export const defaultAttempts = 3

export interface Step {
  readonly type: 'step'
  readonly name: string
  readonly ms: number
  /** The number of its first attempts that throw. With `fatal`, the first throws `job.fatal`. */
  readonly throws: number | 'fatal'
  readonly attempts?: number | undefined
}

export interface Sleep {
  readonly type: 'sleep'
  readonly name: string
  readonly ms: number
}

/** One wait for signals without ids, or `count` waits in a row for signals that have ids and one of two names. */
export interface Wait {
  readonly type: 'wait'
  readonly name: string
  readonly timeoutMs: number
  readonly count?: number | undefined
  /** The pause before each signal. */
  readonly pausesMs: readonly number[]
  /** True if the pauses count from the start of the job, and not from that of the wait. */
  readonly isEarly: boolean
}

/** `run` has one child. */
export interface Family {
  readonly type: 'run' | 'runAll'
  readonly name: string
  readonly queue: QueueName
  readonly parts: readonly Tree[]
}

export interface Combination {
  readonly type: 'sequence' | 'all' | 'allSettled' | 'race' | 'any'
  readonly parts: readonly Tree[]
}

export interface Try {
  readonly type: 'try'
  readonly parts: readonly [body: Tree, compensation: Tree]
  readonly rethrows: boolean
}

/** A workflow's function. Names are unique in it, including those of its children. */
export type Tree = Step | Sleep | Wait | Family | Combination | Try

export interface Workflow {
  readonly id: string
  readonly tree: Tree
  readonly delayMs: number
  /** When it is cancelled, after the start of its first run. If that is negative, before it is due. */
  readonly cancelMs?: number | undefined
  /** Whether `retry` is called once, if it fails. */
  readonly isRetried: boolean
  /** After so many new outcomes, the function and those of its children throw `job.later`, which forces a replay. */
  readonly replayAfter?: number | undefined
}

export interface Fault {
  /** An `expiry` ends only the session, so the steps of its process go on. */
  readonly type: 'crash' | 'crash at a write' | 'expiry' | 'deploy'
  readonly atMs: number
  readonly worker: number
  /** Of a deploy. */
  readonly graceMs?: number | undefined
}

export interface Plan {
  readonly seed: number
  readonly workerCount: number
  readonly concurrency: number
  /** The share of the writes that lose their request or their reply. */
  readonly lossRate: number
  readonly faults: readonly Fault[]
  readonly workflows: readonly Workflow[]
}

/** Returns the nodes that one job performs itself, without those of its children. */
export function ownNodes(tree: Tree): Tree[] {
  return 'name' in tree ? [tree] : [tree, ...tree.parts.flatMap(ownNodes)]
}

export function formatTree(tree: Tree, indent = ''): string {
  const { type, parts = [], ...fields } = tree as Tree & { parts?: readonly Tree[] }
  const lines = parts.map((part) => formatTree(part, `${indent}  `))
  return [`${indent}${type} ${formatFields(fields)}`.trimEnd(), ...lines].join('\n')
}

export function formatPlan({ faults, workflows, ...fields }: Plan): string {
  return [
    formatFields(fields),
    ...faults.map(({ type, ...rest }) => `${type} ${formatFields(rest)}`),
    ...workflows.map(({ tree, ...rest }) => `${formatFields(rest)}\n${formatTree(tree, '  ')}`),
  ].join('\n')
}

function formatFields(fields: Readonly<Record<string, unknown>>): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([key, value]) => `${key}=${JSON.stringify(value).replaceAll('"', '')}`)
    .join(' ')
}
