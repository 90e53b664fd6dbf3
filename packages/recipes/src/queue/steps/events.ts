/** The changes with which others reach a job's function: signals and cancellations. */
import { hash } from 'node:crypto'
import { CoordinationError } from '@conclave/core'
import { isCrowded, type JobRecord } from '../format/job-batch.ts'
import { digestOf, entryOverheadBytes, logLimits, type StepLog } from '../format/step-log.ts'
import { awaitsSignal, isFinished, phaseOf } from '../life/phase.ts'
import { transitions } from '../life/transitions.ts'
import { deferred, type Change, type ChangeContext } from '../writing/change.ts'
import type { Draft } from '../writing/draft.ts'
import { append, logOf } from './changes.ts'

const valueHashLength = 8

/** Whether the job has the event, or the error for its sender. */
export type Delivery = boolean | CoordinationError

export interface Signal {
  readonly name: string
  readonly id: string | undefined
  readonly entry: Uint8Array
}

/** Appends a signal, and wakes its job if that waits for one. `what` begins the errors. */
export function sendSignal(jobId: string, signal: Signal, what: string): Change<Delivery> {
  const { name, id, entry } = signal
  const [digest, ofName] = [digestOf(name, id), digestOf(name)]
  const value = hash('sha256', entry, 'base64url').slice(0, valueHashLength)
  return {
    reads: { ids: [jobId], size: true, format: id === undefined ? undefined : 'now' },
    bytes: entry.length,
    apply(draft, context) {
      const found = draft.find(jobId)
      if (found?.state === undefined || found.state === 'done' || found.job.fate !== undefined)
        return false
      const { job, place } = found
      const log = logOf(found)
      const { signals = [], past = [], values, queued = 0, repeats = [] } = log
      if (signals.includes(digest) || past.includes(digest)) {
        if (id !== undefined) return true
        if (log.recurring?.includes(digest) === true) return secondSignalError(what)
        const isRepeat = (values?.[digest] ?? value) === value
        if (isRepeat && !repeats.includes(digest))
          draft.apply(place, transitions.saveLog, { ...log, repeats: [...repeats, digest] })
        return isRepeat
      }
      if (isTooLate(log, ofName, draft.nowMs)) return false
      if (id !== undefined && !context.hasLatestFormat) return oldFormatError(what, 'its option id')
      const refusal = refusalOf(log, entry, what)
      if (refusal !== undefined) return refusal
      if (!awaitsSignal(job) && isCrowded(draft.stored(place.batch))) return crowdedError(what)
      // If a full queue refused these too, jobs that all wait for signals could never make room.
      const room = awaitsSignal(job) ? 'made' : makeRoom(draft, entry, context)
      if (room !== 'made')
        return room !== 'later' && context.confirmLimits() ? fullError(what, context) : deferred
      // The job itself may have been old enough to give way.
      if (draft.job(place) === undefined) return false
      const next = {
        ...append(draft, log, [entry]),
        signals: [...signals, digest],
        ...(id === undefined ? { values: { ...values, [digest]: value } } : { queued: queued + 1 }),
      }
      return draft.apply(place, transitions.signal, next, draft.nowMs)
    },
  }
}

export function cancelJob(id: string, what: string): Change<Delivery> {
  return {
    reads: { ids: [id], format: 'now' },
    bytes: 0,
    apply(draft, { hasLatestFormat }) {
      const found = draft.find(id)
      if (found?.state === undefined || found.job.fate !== undefined) return false
      if (found.job.log?.cancel !== undefined) return true
      if (isFinished(found.job)) return false
      return hasLatestFormat ? cancel(draft, found) : oldFormatError(what, 'it')
    },
  }
}

/** Cancels an unfinished job and its children, unless that was done before. */
export function cancel(draft: Draft, record: JobRecord): boolean {
  const [{ job, place }, log] = [record, logOf(record)]
  if (log.cancel !== undefined) return true
  const { dueMs = 0 } = job
  const isWaiting = phaseOf(job) === 'suspended' && dueMs > draft.nowMs
  const before = isWaiting ? { dueMs, count: log.count } : undefined
  const next = { ...log, cancel: { before }, notices: (log.notices ?? 0) + 1 }
  if (!draft.apply(place, transitions.cancel, next, draft.nowMs)) return false
  draft.cancelFamilies(log)
  return true
}

/** A name whose wait has timed out is refused, unless a later wait takes it. */
function isTooLate({ waits, timeouts }: StepLog, digest: string, nowMs: number): boolean {
  const deadlineMs = waits?.[digest]
  if (deadlineMs === 0) return false
  return timeouts?.includes(digest) === true || (deadlineMs ?? Infinity) < nowMs
}

function makeRoom(draft: Draft, entry: Uint8Array, context: ChangeContext) {
  const bytes = context.bytes + draft.growth.bytes + entry.length + entryOverheadBytes
  // A queue with a tail is full most of the time.
  const maxBytes = (context.tail === undefined ? 1 : 2) * context.maxBytes
  return bytes > maxBytes ? context.makeRoom(bytes - maxBytes) : 'made'
}

function refusalOf(log: StepLog, entry: Uint8Array, what: string): CoordinationError | undefined {
  const { signalCount, bytes } = logLimits
  if (log.signals?.length === signalCount) {
    const message = `${what} was refused: the job has ${signalCount} signals, which is the limit; send it again later, and let the job throw restart() after some waits`
    return new CoordinationError('LIMIT_EXCEEDED', message)
  }
  if (log.bytes + entry.length <= bytes) return undefined
  const message = `${what} was refused: the results and signals of the job would have ${log.bytes + entry.length} bytes, and the limit is ${bytes}; store the value elsewhere, and pass a reference`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

function secondSignalError(what: string): CoordinationError {
  const message = `${what} was refused: the job has got a signal of this name, and can take several, so another needs the option id to be told from a repeat`
  return new CoordinationError('BAD_ARGUMENT', message)
}

function fullError(what: string, { bytes, maxBytes }: ChangeContext): CoordinationError {
  const message = `${what} was refused: its job does not wait for a signal yet, and the queue holds ${bytes} bytes of its maxBytes of ${maxBytes}; send it again later, or raise maxBytes`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

function crowdedError(what: string): CoordinationError {
  const message = `${what} was refused: its job does not wait for a signal yet, and the jobs that were added with it have too many waits and signals for one znode; send it again later`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

function oldFormatError(what: string, subject: string): CoordinationError {
  const message = `${what} was refused, because ${subject} would lock out the processes of 0.13.0: call it again once none is left, from a process that may read the app's members`
  return new CoordinationError('UNIMPLEMENTED', message)
}
