/** Names the callback that the calling code runs in, if others wait for its end. A job must not be suspended there. */
import { CallerValue } from './caller.ts'
import { isThenable } from './thenable.ts'

const holders = new CallerValue<{ name: string | undefined }>()

/** Calls `fn`, and is its holder until its result has settled. */
export function asHolder<T>(name: string, fn: () => T): T | Promise<Awaited<T>> {
  const holder: { name: string | undefined } = { name }
  const end = (): void => (holder.name = undefined)
  let pending: Promise<Awaited<T>> | undefined
  try {
    const returned = holders.begin(holder, fn)
    return isThenable(returned) ? (pending = Promise.resolve(returned).finally(end)) : returned
  } finally {
    if (pending === undefined) end()
  }
}

export function holderName(): string | undefined {
  return holders.get()?.name
}
