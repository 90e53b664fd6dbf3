/**
 * An owner can stand for the options of any call, as in `add(next, job)`, but some of its fields have the names of
 * options. Such an owner refers to itself under a symbol, and a copy such as `{ ...job, delayMs }` keeps that reference.
 */

/** For a `QueueJob`, whose `id` and `data` are no options. */
export const jobMark = Symbol('job')
/** For a `PlanRun`, whose `key` is no option. */
export const runMark = Symbol('run')

/** Returns the owner with this mark from which the options have the value of a field; `undefined` if there is none. */
export function ownerBehind(options: object, mark: symbol, field: string): object | undefined {
  const owner = Reflect.get(options, mark) as object | undefined
  return owner && Reflect.get(owner, field) === Reflect.get(options, field) ? owner : undefined
}
