/**
 * The formats of a counter, and a batch of additions as it travels to the leader. The counter's znode has its count as text. Its child
 * `writers`, which a value has too, has a line for each recent writer, with the number of its last change:
 *
 *     8c1f03a96bd24e57 12
 *     5d0e77b1c4a9f302_41 7
 *
 * The leader has run change 7 of the second writer, which found the count 41; `n41` is -41.
 */
import { asciiText } from './ascii.ts'
import { batchKinds, MalformedBatch, type FieldReader, type FieldWriter } from './fields.ts'

/** How many recent writers are recorded. A lost reply can be resolved unless this many other writers have written since. */
export const maxWriters = 64
/** No real list of writers is longer. */
const maxWritersBytes = 8_192
const writerId = /^[\da-zA-Z]{1,32}$/

export interface LastChange {
  readonly number: number
  /** The count before the change, if the leader has run it. */
  readonly found?: number | undefined
}

export interface CounterBatch {
  readonly writerId: string
  /** The number of the writer's last change. The batch is refused unless `writers` has it, so it takes effect at most once. */
  readonly after: number
  readonly number: number
  /** True if the writer has let the holders of tickets go first. */
  readonly hasQueued: boolean
  /** The sum of all additions, and the lowest and highest sum of the first ones. */
  readonly sum: number
  readonly lowest: number
  readonly highest: number
}

/** Returns the last change of each writer, by its id, the least recent first. Ignores lines in another form. */
export function parseWriters(data: Uint8Array | undefined): ReadonlyMap<string, LastChange> {
  const writers = new Map<string, LastChange>()
  for (const line of data ? asciiText(data.subarray(0, maxWritersBytes)).split('\n') : []) {
    const [, id, found, number] = /^(\w{1,64}?)(?:_(n?\d+))? (\d+)$/.exec(line) ?? []
    if (id === undefined) continue
    const count = found === undefined ? undefined : Number(found.replace('n', '-'))
    writers.set(id, { number: Number(number), found: count })
  }
  return writers
}

/** Serializes the writers with this change added. Drops the least recent writers beyond `maxWriters`. */
export function formatWriters(
  writers: ReadonlyMap<string, LastChange>,
  id: string,
  change: LastChange,
): string {
  const others = [...writers].filter(([other]) => other !== id)
  const lines = [...others, [id, change] as const].slice(-maxWriters).map(([one, last]) => {
    const found = last.found === undefined ? '' : `_${String(last.found).replace('-', 'n')}`
    return `${one}${found} ${String(last.number)}`
  })
  return lines.join('\n')
}

/** Returns the count in the text of a counter's znode, or `undefined` if that is no integer. */
export function parseCount(text: string): number | undefined {
  const count = Number(text)
  return text.trim() !== '' && Number.isSafeInteger(count) ? count : undefined
}

export function writeCounterBatch(writer: FieldWriter, batch: CounterBatch): void {
  writer.byte(batchKinds.counter)
  writer.name(batch.writerId)
  writer.byte(Number(batch.hasQueued))
  for (const field of [batch.after, batch.number, batch.lowest, batch.highest, batch.sum])
    writer.number(field)
}

/** Reads what follows the first byte. Throws `MalformedBatch`. */
export function readCounterBatch(reader: FieldReader): CounterBatch {
  const [id, hasQueued, after] = [reader.name(writerId), reader.byte() === 1, reader.integer()]
  const number = reader.integer(after + 1)
  const lowest = reader.integer(Number.MIN_SAFE_INTEGER)
  const highest = reader.integer(lowest)
  const sum = reader.integer(lowest, highest)
  if (reader.hasMore) throw new MalformedBatch()
  return { writerId: id, after, number, hasQueued, sum, lowest, highest }
}
