/** Refuses calls that were written for BullMQ, and says what to write instead. Leaving such an option out would change its meaning. */
import { CoordinationError } from '@conclave/core'
import { badSecretOption, isRecord } from '@conclave/runtime'

const remedies = new Map([
  ['attempts', 'write retry: { attempts }'],
  ['backoff', 'write retry: { attempts, backoffMs }'],
  ['limiter', 'pass rate: { limit, windowMs } to app.queue()'],
  [
    'removeOnComplete',
    'a job is deleted when it is done, unless it has keepMs, or its queue has keep',
  ],
  ['maxStalledCount', 'write retry: { attempts, crashes }, with one crash more'],
  ['deduplication', 'write id, and to debounce also replace: true'],
  ['repeat', 'let app.schedule() add the job'],
  ['retry.delay', 'write retry.backoffMs'],
  ['keep.age', 'write keep.ms'],
  ['rate.max', 'write rate.limit'],
  ['rate.duration', 'write rate.windowMs'],
  ['perGroup.concurrency', 'write perGroup.maxRunning'],
  ['perGroup.limit', 'write perGroup.rate: { limit, windowMs }'],
  ['perGroup.rate.max', 'write perGroup.rate.limit'],
  ['perGroup.rate.duration', 'write perGroup.rate.windowMs'],
])

/** Throws `BAD_OPTION` for an option of BullMQ that has another form here. */
export function refuseBullMqOptions(options: unknown, prefix = ''): void {
  if (!isRecord(options)) return
  for (const key in options) {
    const remedy = remedies.get(prefix + key)
    if (remedy !== undefined && options[key] !== undefined)
      throw badSecretOption(prefix + key, options[key], `there is no such option, ${remedy}`)
  }
}

/** Throws `BAD_ARGUMENT` for what looks like `add(name, data, options)`. `known` are the options of `add`. */
export function refuseJobName(
  what: string,
  [first, second, third]: readonly unknown[],
  known: readonly string[],
): void {
  if (typeof first !== 'string' || !isRecord(second)) return
  const keys = Object.keys(second)
  const isOption = (key: string): boolean => known.includes(key) || remedies.has(key)
  const isData = keys.length > 0 && !keys.some(isOption)
  if (third === undefined && !isData) return
  const message = `${what} got a string and then ${third === undefined ? 'an object with none of its options' : 'two more arguments'}, but a job has no name: pass (data, options), and put a name into the data. The options are ${known.join(', ')}`
  throw new CoordinationError('BAD_ARGUMENT', message)
}
