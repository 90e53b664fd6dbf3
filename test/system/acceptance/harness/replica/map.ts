/** This workload reads and writes a few keys of a map, and records these calls. They have no options. */
import type { Value } from '@conclave/sim'
import type { App } from 'conclave/recipes'
import { keys, readOf, writeOf } from '../map-history.ts'
import { callUntilExit, random, record } from './recording.ts'

/** Records a write that also tells the previous value as a write and a read with the same duration. */
async function exchange(
  key: string,
  value: Value,
  call: () => Promise<string | undefined>,
): Promise<void> {
  // Both records must begin before the call does.
  const calling = Promise.resolve().then(call)
  await Promise.all([
    record(writeOf(key, value), () => calling),
    record(readOf('get', key), async () => (await calling) ?? null),
  ])
}

export function map(app: App) {
  const recorded = app.map<string>('recorded')
  let valueCount = 0

  const read = (key: string): Promise<void> =>
    random.chance(0.8)
      ? record(readOf('get', key), async () => (await recorded.get(key)) ?? null)
      : record(readOf('has', key), async () => String(await recorded.has(key)))

  async function update(key: string, value: string): Promise<string | undefined> {
    let previous: string | undefined
    await recorded.update(key, (old) => {
      previous = old
      return value
    })
    return previous
  }

  function write(key: string): Promise<void> {
    const value = `${process.pid}-${(valueCount += 1)}`
    const kind = random.unit()
    if (kind < 0.7) return record(writeOf(key, value), () => recorded.set(key, value))
    if (kind < 0.9) return exchange(key, value, () => update(key, value))
    if (kind < 0.95) return exchange(key, null, () => recorded.take(key))
    return record(writeOf(key, null), () => recorded.delete(key))
  }

  // A read waits for the app's own write of its key. With a reader for each key, the other keys are still read during a fault.
  for (const key of keys) void callUntilExit(25, () => read(key))
  void callUntilExit(25, () => write(random.pick(keys)))

  return {
    /** Returns true if a read is answered before the microtasks end, and so without any message. That takes a lease. */
    readsFromMemory(): Promise<boolean> {
      const answered = recorded.get(random.pick(keys)).then(
        () => true,
        () => false,
      )
      const late = new Promise<boolean>((resolve) => process.nextTick(resolve, false))
      return Promise.race([answered, late])
    },
  }
}
