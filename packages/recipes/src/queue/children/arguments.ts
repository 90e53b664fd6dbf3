/** Checks the arguments of `run` and `runAll` of a job, and encodes the data of its children. */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf, showType } from '@conclave/core/internal'
import { isRecord, refuseUnknownKeys } from '@conclave/runtime'
import { codeOf } from '../../support/error-codes.ts'
import { checkJob, destinationOf, jobKeys, type CheckedJob } from '../arguments.ts'
import { refuseBullMqOptions } from '../bullmq-habits.ts'
import { familyLimits, type ParentLink } from '../format/family.ts'
import type { Job, RetryRules } from '../format/job-batch.ts'
import { digestOf } from '../format/step-log.ts'
import type { QueueState } from '../queue-state.ts'
import type { NewJob } from '../types.ts'
import type { Change } from '../writing/change.ts'

/** The key under which a handle of `app.queue` has its `ChildTarget`. */
export const targetKey = Symbol('queue')
const childKeys = ['data', ...jobKeys.filter((key) => key !== 'replace')]

/** A queue, as parents and the courier use it. */
export interface ChildTarget {
  readonly state: QueueState
  readonly defaultRetry: RetryRules | undefined
  readonly noWorkerWarning: { onAdded(): void }
  /** Writes on behalf of no caller. */
  readonly submitOwn: <Result>(change: Change<Result>, call?: Call) => Promise<Result>
}

/** The arguments of a call. `isOne` for `run`. */
export interface Children {
  readonly queue: unknown
  readonly jobs: unknown
  readonly isOne: boolean
}

export interface CheckedChildren {
  readonly target: ChildTarget
  readonly jobs: readonly CheckedJob[]
  readonly keys: ParentLink['keys']
}

/** `key` names the call, and `own` is the queue of the parent. `known` are the jobs that an earlier run has checked. */
export function checkChildren(
  { queue, jobs }: Children,
  key: string,
  own: QueueState,
  parent: Job,
  known: readonly CheckedJob[] | undefined,
): CheckedChildren {
  const refusal = (why: string): Error => new CoordinationError('BAD_ARGUMENT', `${key} ${why}`)
  const target = Reflect.get(Object(queue) as object, targetKey) as (() => ChildTarget) | undefined
  if (target?.().state.host !== own.host)
    throw refusal(
      `got ${showType(queue)} as its queue: expected one that app.queue() of the worker's app has returned`,
    )
  if (!Array.isArray(jobs))
    throw refusal(`got ${showType(jobs)}: expected an array such as [{ data }]`)
  if (jobs.length > familyLimits.count) {
    const message = `${key} has ${jobs.length} jobs, and the limit is ${familyLimits.count}: give each child several items, or children of its own`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }
  const { state, defaultRetry } = target()
  const destination = destinationOf('its data')
  const held = parent.parent?.keys
  const keys = parent.key === undefined ? held : [...(held ?? []), digestOf(own.name, parent.key)]
  if (known?.length === jobs.length) return { target: target(), jobs: known, keys }
  const check = (job: NewJob): CheckedJob => {
    if (!isRecord(job) || !('data' in job)) throw new Error('it has no field data: write { data }')
    refuseBullMqOptions(job)
    refuseUnknownKeys({ ...job }, childKeys)
    if (typeof job.key === 'string' && keys?.includes(digestOf(state.name, job.key)) === true)
      throw new Error(
        'it has the key of its parent or of an ancestor, and would wait for that for ever: give it another',
      )
    return checkJob(
      job.data,
      { ...job, group: job.group ?? parent.group },
      destination,
      defaultRetry,
    )
  }
  const checked = Array.from(jobs, (job: NewJob, at) => {
    try {
      return check(job)
    } catch (cause) {
      const message = `${key} has added nothing, because the child at index ${at} is invalid: ${messageOf(cause)}`
      throw new CoordinationError(codeOf(cause) ?? 'BAD_ARGUMENT', message, { cause })
    }
  })
  return { target: target(), jobs: checked, keys }
}
