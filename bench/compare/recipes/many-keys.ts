/** Reads of random keys in a large map, and its listing, on whichever store. */
import type { Calls } from './callers.ts'

const keyCount = 100_000
const batchSize = 1_000
const value = 'x'.repeat(100)

interface Store {
  get(key: string): Promise<unknown>
  set(key: string, value: string): Promise<unknown>
  keys(): Promise<readonly string[]>
}

/** The first call fills the store, so it must be part of a warm-up. */
export function manyKeysCallsOf(store: Store): Calls {
  let filled: Promise<void> | undefined
  const fill = async (): Promise<void> => {
    for (let from = 0; from < keyCount; from += batchSize)
      await Promise.all(
        Array.from({ length: batchSize }, (_, at) => store.set(`many-${from + at}`, value)),
      )
  }
  return {
    async 'map-get-many'() {
      await (filled ??= fill())
      const found = await store.get(`many-${Math.floor(Math.random() * keyCount)}`)
      if (found !== value) throw new Error('a key is missing')
    },
    async 'map-keys'() {
      await (filled ??= fill())
      if ((await store.keys()).length !== keyCount) throw new Error('a key is missing')
    },
  }
}
