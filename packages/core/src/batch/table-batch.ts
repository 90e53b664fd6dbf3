/**
 * A batch of commands for one table, as it travels to the leader. It has the version of its writer's receipt, the table's
 * limits, and for each command its kind, the name of its entry, and its arguments.
 */
import { Add, commandKinds, Increment, Put, removeEntry, type Command } from './commands.ts'
import { batchKinds, MalformedBatch, type FieldReader, type FieldWriter } from './fields.ts'
import { noTakeHistory, Take } from './take.ts'
import type { Addition, Capacity } from './write-set.ts'

/** Bounds the time for which one request occupies the leader. */
export const maxBatchCommands = 512
export const maxKeyLength = 4_096
/** The longest TTL and window. */
export const maxDurationMs = 2 ** 40 - 1
/** A plain key, or a digest after `#` or `$`. */
const entryName = /^[\w:@+=,#$-][\w:@+=,.-]{0,95}$/

export interface NamedCommand {
  /** The name of the entry's znode. */
  readonly name: string
  readonly command: Command<unknown>
}

export interface TableBatch {
  readonly receiptVersion: number
  /** True if the writer has let the holders of tickets go first. */
  readonly hasQueued: boolean
  readonly commands: readonly NamedCommand[]
}

/** Writes a batch with the lowest limits of its commands. */
export function writeTableBatch(writer: FieldWriter, batch: TableBatch): void {
  let [maxKeys, maxBytes] = [Infinity, Infinity]
  for (const { command } of batch.commands) {
    maxKeys = Math.min(maxKeys, command.adds?.capacity.maxKeys ?? Infinity)
    maxBytes = Math.min(maxBytes, command.adds?.capacity.maxBytes ?? Infinity)
  }
  writer.byte(batchKinds.table)
  writer.number(batch.receiptVersion)
  writer.byte(Number(batch.hasQueued))
  writer.number(maxKeys)
  writer.number(maxBytes)
  for (const { name, command } of batch.commands) {
    writer.byte(command.kind)
    writer.name(name)
    command.writeArguments(writer)
  }
}

/** Reads what follows the first byte. Throws `MalformedBatch`. */
export function readTableBatch(reader: FieldReader): TableBatch {
  const receiptVersion = reader.integer(-(2 ** 31), 2 ** 31 - 1)
  const hasQueued = reader.byte() === 1
  const capacity = { maxKeys: reader.number(1, Infinity), maxBytes: reader.number(1, Infinity) }
  const commands: NamedCommand[] = []
  while (reader.hasMore) {
    if (commands.length === maxBatchCommands) throw new MalformedBatch()
    const kind = reader.byte()
    commands.push({ name: reader.name(entryName), command: readCommand(kind, reader, capacity) })
  }
  return { receiptVersion, hasQueued, commands }
}

function readCommand(kind: number, reader: FieldReader, capacity: Capacity): Command<unknown> {
  if (kind === commandKinds.remove) return removeEntry
  if (kind === commandKinds.take) {
    const rate = { limit: reader.integer(1), perMs: reader.integer(1, maxDurationMs) }
    const [cost, tag] = [reader.integer(0, rate.limit), reader.integer()]
    const adds = { storedKey: '', capacity, bytes: 0, isSmall: true }
    return new Take(adds, { key: '', cost, rate }, tag, noTakeHistory)
  }
  const adds: Addition = { storedKey: reader.key(maxKeyLength), capacity, bytes: 0 }
  const ttlMs = reader.integer(0, maxDurationMs) || undefined
  if (kind === commandKinds.increment)
    return new Increment(adds, reader.number(-Number.MAX_VALUE, Number.MAX_VALUE), ttlMs, failure)
  const entry = { payload: reader.payload(), ttlMs, expiresMs: Infinity }
  if (kind === commandKinds.put) return new Put(adds, entry)
  if (kind === commandKinds.add) return new Add(adds, entry)
  throw new MalformedBatch()
}

/** The leader declines a batch in which a command fails, so nobody sees this error. */
function failure(): Error {
  return new Error('an increment has failed')
}
