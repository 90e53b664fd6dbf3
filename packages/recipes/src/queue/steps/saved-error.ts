/** The last error of a call. Even the first run gets a copy that is rebuilt from the log, so that all runs take the same branch. */
import { isError } from '@conclave/core/internal'
import type { RecordedError } from '../../support/recorded-error.ts'
import type { QueueStep } from '../format/step-log.ts'
import { storedError } from '../life/stored-error.ts'

const fieldLimits = { count: 10, length: 200 }
const reservedFields = ['name', 'message', 'stack', 'cause', '__proto__']
const maxCauseDepth = 5

/** The value of an entry with an error. */
export interface SavedError {
  readonly error: RecordedError
  /** The short texts, numbers and booleans among the error's own fields, such as `status`. */
  readonly fields?: Readonly<Record<string, unknown>>
  /** Those of a step. */
  readonly attempts?: number
  /** The index of the family of a `runAll` that was cancelled. */
  readonly family?: number
}

/** The call that an error has come from. */
export interface Origin extends SavedError {
  readonly step: QueueStep | undefined
}

const origins = new WeakMap<object, Origin>()

/** Returns what is saved of the error that a step has thrown in its last attempt. */
export function savedErrorOf(thrown: unknown, attempts: number): SavedError {
  return { error: storedError(thrown), fields: fieldsOf(thrown), attempts }
}

/** Returns a new copy of a saved error. */
export function rebuilt(saved: SavedError, step: QueueStep | undefined): Error {
  const error = Object.assign(errorOf(saved.error), saved.fields)
  origins.set(error, { ...saved, step })
  return error
}

/** Returns the origin of a copy; `undefined` for any other value. */
export function originOf(thrown: unknown): Origin | undefined {
  return origins.get(thrown as object)
}

/** Like `originOf`, but the copy may also be among the causes. */
export function findOrigin(thrown: unknown, depth = maxCauseDepth): Origin | undefined {
  if (!isError(thrown) || depth < 0) return undefined
  const { errors } = thrown as Partial<AggregateError>
  const causes: unknown[] = Array.isArray(errors) ? errors : [thrown.cause]
  return causes.reduce<Origin | undefined>(
    (found, cause) => found ?? findOrigin(cause, depth - 1),
    originOf(thrown),
  )
}

function fieldsOf(thrown: unknown): Record<string, unknown> {
  if (typeof thrown !== 'object' || thrown === null) return {}
  const isSmall = (value: unknown): boolean =>
    typeof value === 'string'
      ? value.length <= fieldLimits.length
      : typeof value === 'number' || typeof value === 'boolean'
  // No getter is called.
  const fields = Object.entries(Object.getOwnPropertyDescriptors(thrown))
    .filter(([key, { enumerable }]) => enumerable === true && !reservedFields.includes(key))
    .map(([key, { value }]): [string, unknown] => [key, value])
    .filter(([key, value]) => isSmall(key) && isSmall(value))
  return Object.fromEntries(fields.slice(0, fieldLimits.count))
}

function errorOf({ name, message, code, causes = [], stack = '' }: RecordedError): Error {
  const [cause, ...farther] = causes
  const error = new Error(message, cause && { cause: errorOf({ ...cause, causes: farther }) })
  const frames = stack === '' ? [] : stack.split('\n')
  error.name = name
  error.stack = [`${name}: ${message}`, ...frames].join('\n    ')
  return code === undefined ? error : Object.assign(error, { code })
}
