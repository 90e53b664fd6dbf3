/**
 * An owner can stand for the options of any call, as in `add(next, job)`, but some of its fields have the names of
 * options. Such an owner has a mark: a function that returns it, which a copy such as `{ ...job }` keeps. A plain
 * reference would show all its fields in the log of a copy.
 */
import { badSecretOption } from '@conclave/runtime'

/** The mark of a `QueueJob`. */
export const jobMark = Symbol('job')
/** The mark of a `PlanRun`. */
export const runMark = Symbol('run')

/**
 * Returns the value of an option, unless it is a field of an owner with this mark. Throws `BAD_OPTION` for a copy with
 * the owner's value, because `{ ...job }` looks like `{ ...job, id: job.id }`.
 */
export function optionBeside<Options extends object, Key extends keyof Options & string>(
  mark: symbol,
  options: Options,
  key: Key,
): Options[Key] | undefined {
  const owner = (Reflect.get(options, mark) as (() => Options) | undefined)?.()
  const value = options[key]
  if (owner === options || value === undefined) return undefined
  if (owner?.[key] !== value) return value
  const name = String(mark.description)
  const advice = `it may only have been copied from the ${name}; write signal: ${name}.signal in place of ...${name}`
  throw badSecretOption(key, value, advice)
}
