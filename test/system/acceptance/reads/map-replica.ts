/**
 * The replica of ../registry, which also reads and writes a map from its start until its process ends, and records these calls in
 * a file beside its directory. The calls have no options.
 */
import type { CallEntry, HistoryOperation, Value } from '@conclave/sim'
import { sleep } from '../../../support/processes/waiting.ts'
import { Random } from '../../faults/random.ts'
import { Recorder } from '../../faults/recorder.ts'
import { app, moreRequests } from '../registry/replica.ts'
import { keys, readOf, writeOf } from './map-history.ts'

export type Request = 'reads-from-memory'

const map = app.map<string>('recorded')
const recorder = new Recorder(`../${process.pid}.calls`)
const random = new Random(process.pid)
let valueCount = 0

/** Records a call. A read must resolve with what it has seen. */
async function record(operation: HistoryOperation, call: () => Promise<unknown>): Promise<void> {
  const begun = recorder.begin(String(process.pid), operation)
  try {
    const value = await call()
    const result = operation.type === 'get' ? { value: value as Value } : null
    recorder.end(begun, { outcome: 'ok', result })
  } catch (error) {
    const { code, outcome } = error as { code?: string; outcome?: CallEntry['outcome'] }
    recorder.end(begun, { outcome: outcome === 'not-applied' ? outcome : 'unknown', error: code })
  }
}

function read(key: string): Promise<void> {
  return random.chance(0.8)
    ? record(readOf('get', key), async () => (await map.get(key)) ?? null)
    : record(readOf('has', key), async () => String(await map.has(key)))
}

/** Records a write that also tells the previous value as a write and a read with the same duration. */
function exchange(
  key: string,
  value: Value,
  call: () => Promise<string | undefined>,
): Promise<void> {
  return record(writeOf(key, value), async () => {
    const begun = recorder.begin(String(process.pid), readOf('get', key))
    recorder.end(begun, { outcome: 'ok', result: { value: (await call()) ?? null } })
  })
}

async function update(key: string, value: string): Promise<string | undefined> {
  let previous: string | undefined
  await map.update(key, (old) => {
    previous = old
    return value
  })
  return previous
}

function write(key: string): Promise<void> {
  const value = `${process.pid}-${(valueCount += 1)}`
  const kind = random.unit()
  if (kind < 0.7) return record(writeOf(key, value), () => map.set(key, value))
  if (kind < 0.9) return exchange(key, value, () => update(key, value))
  if (kind < 0.95) return exchange(key, null, () => map.take(key))
  return record(writeOf(key, null), () => map.delete(key))
}

/** Returns true if a read is answered before the microtasks end, and so without any message. That takes a lease. */
async function readsFromMemory(): Promise<boolean> {
  const read = map.get(random.pick(keys)).then(
    () => true,
    () => false,
  )
  return Promise.race([read, new Promise<boolean>((resolve) => process.nextTick(resolve, false))])
}

async function repeat(call: () => Promise<void>): Promise<never> {
  for (;;) {
    await call()
    await sleep(random.integer(1, 25))
  }
}

// A read waits for the app's own write of its key. With a reader for each key, the other keys are still read during a fault.
for (const key of keys) void repeat(() => read(key))
void repeat(() => write(random.pick(keys)))
moreRequests.set('reads-from-memory' satisfies Request, readsFromMemory)
