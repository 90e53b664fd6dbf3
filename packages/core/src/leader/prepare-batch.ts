/**
 * Runs a batch of a table or a counter at the leader: reads the znodes as they will be, and returns the ordinary operations
 * that its writer would have sent after reading them. prepare.ts checks those like any transaction. batch/ has the formats and
 * the step itself. Anything unusual is *declined*, and the writer then reads, and finds the exact errors itself (ADR 0090).
 *
 * Invariants: T1 a batch takes effect at most once; T2 it does nothing that its session could not do by reads and a transaction.
 */
import { asciiBytes, asciiText } from '../batch/ascii.ts'
import { commandKinds } from '../batch/commands.ts'
import {
  formatWriters,
  parseCount,
  parseWriters,
  readCounterBatch,
  type CounterBatch,
} from '../batch/counter-batch.ts'
import { entryPath } from '../batch/entry.ts'
import { batchKinds, FieldReader, MalformedBatch } from '../batch/fields.ts'
import { addSize, noSize, parseSize, receiptAfter, type Size } from '../batch/receipt.ts'
import { readTableBatch, type TableBatch } from '../batch/table-batch.ts'
import { WriteSet, type PendingMutation, type Reading, type Writes } from '../batch/write-set.ts'
import type { AclEntry } from '../access/acl.ts'
import type { ErrorCode } from '../errors.ts'
import { anyVersion, type BatchRequest, type Operation } from '../state/request.ts'
import { childPath, parentOf } from '../tree/path.ts'
import type { PendingReading } from './outstanding-changes.ts'
import type { Validator } from './validator.ts'

/** The codes with which a batch is refused before its operations are checked. */
export const batchRefusals = {
  /** The writer's receipt or last change is not as it expects. */
  outdated: 'BAD_VERSION',
  /** Writers that have lost a race wait for their turn. */
  hasTickets: 'NOT_EMPTY',
  declined: 'UNIMPLEMENTED',
  malformed: 'BAD_ARGUMENT',
} as const satisfies Record<string, ErrorCode>

/** No count has a longer text, unless somebody has set it by hand. */
const maxCountBytes = 32
const receiptPath = /\/writers\/[^/]+$/

/** Collects the result of a command. */
interface Slot {
  readonly isSettled: false
  result: unknown
}

/** Returns the operations of a batch, with the receipt or the list of writers last, or the code of its refusal. */
export function expandBatch(validator: Validator, request: BatchRequest): Operation[] | ErrorCode {
  const reader = new FieldReader(request.data)
  const run = new BatchRun(validator, request)
  try {
    const kind = reader.byte()
    if (kind !== batchKinds.table && kind !== batchKinds.counter) throw new MalformedBatch()
    const outcome =
      kind === batchKinds.table
        ? run.table(readTableBatch(reader))
        : run.counter(readCounterBatch(reader))
    // Any other refusal would tell something about the data.
    return run.isForbidden ? 'NO_AUTH' : outcome
  } catch (error) {
    if (error instanceof MalformedBatch) return batchRefusals.malformed
    throw error
  }
}

class BatchRun implements Writes {
  /** True once the batch has read a znode that its session may not read (T2). */
  isForbidden = false
  readonly #validator: Validator
  readonly #path: string
  readonly #acl: readonly AclEntry[] | null
  readonly #operations: Operation[] = []

  constructor(validator: Validator, { path, acl }: BatchRequest) {
    this.#validator = validator
    this.#path = path
    this.#acl = acl
  }

  table({ receiptVersion, hasQueued, commands }: TableBatch): Operation[] | ErrorCode {
    const { changes, timeMs } = this.#validator
    if (this.#read(this.#path)?.stat.version !== receiptVersion) return batchRefusals.outdated
    if (!receiptPath.test(this.#path)) return batchRefusals.malformed
    const writers = parentOf(this.#path)
    const root = parentOf(writers)
    if (!hasQueued && (changes.get(childPath(root, 'turns'))?.childCount ?? 0) > 0)
      return batchRefusals.hasTickets

    const keys = childPath(root, 'keys')
    const byPath = new Map<string, PendingMutation<Slot>[]>()
    const pending = commands.map(({ name, command: change }) => {
      const call: Slot | undefined =
        change.kind === commandKinds.put ? undefined : { isSettled: false, result: undefined }
      const [path, one] = [entryPath(keys, name), { change, call }]
      if (byPath.get(path)?.push(one) === undefined) byPath.set(path, [one])
      return one
    })
    const time = { provenMs: timeMs, earliestMs: timeMs, hasPassed: (ms: number) => ms <= timeMs }
    const writeSet = new WriteSet(root, byPath, this.#readingOf(writers), time)
    for (const { answers } of [...writeSet.written, ...writeSet.unwritten]) {
      for (const answer of answers) {
        if ('error' in answer) return batchRefusals.declined
        if (answer.call !== undefined) answer.call.result = answer.result
      }
    }
    const results: number[] = []
    for (const { change, call } of pending) change.saveResult(call?.result, results)

    writeSet.addTo(this)
    const receipt = receiptAfter(this.#read(this.#path) as PendingReading, writeSet, timeMs)
    this.set(this.#path, results.length > 0 ? `${receipt} ${results.join()}` : receipt)
    return this.#operations
  }

  counter(batch: CounterBatch): Operation[] | ErrorCode {
    const path = childPath(this.#path, 'writers')
    const writers = parseWriters(this.#read(path)?.data)
    const data = this.#read(this.#path)?.data
    if (writers.get(batch.writerId)?.number !== batch.after) return batchRefusals.outdated
    if (!batch.hasQueued && this.#validator.existing(path).childCount > 0)
      return batchRefusals.hasTickets
    const found = data && data.length <= maxCountBytes ? parseCount(asciiText(data)) : undefined
    const fits = (sum: number): boolean => Number.isSafeInteger((found ?? NaN) + sum)
    if (found === undefined || !fits(batch.lowest) || !fits(batch.highest))
      return batchRefusals.declined
    this.set(this.#path, String(found + batch.sum))
    this.set(path, formatWriters(writers, batch.writerId, { number: batch.number, found }))
    return this.#operations
  }

  /** This method and the next three implement `Writes`. Nothing can change between the reads and the txn, so they ignore versions. */
  create(path: string, data: Uint8Array | null = null): void {
    const acl = this.#acl
    this.#operations.push({
      type: 'create',
      path,
      data,
      mode: 'persistent',
      sequential: false,
      acl,
    })
  }

  set(path: string, given: Uint8Array | string): void {
    const data = typeof given === 'string' ? asciiBytes(given) : given
    this.#operations.push({ type: 'set', path, data, version: anyVersion })
  }

  delete(path: string): void {
    this.#operations.push({ type: 'delete', path, version: anyVersion })
  }

  check(): void {
    // A final reading needs none.
  }

  #readingOf(writers: string): Reading {
    const { changes } = this.#validator
    let size: Size | undefined
    return {
      isFinal: true,
      znodeAt: (path) => this.#read(path),
      bucketAt(path) {
        const bucket = changes.get(path)
        return bucket && { version: bucket.version, numChildren: bucket.childCount }
      },
      size: () => (size ??= this.#sizeOf(writers)),
    }
  }

  /** Sums the receipts. Their writers await their creation, so one that is not applied yet is still empty. */
  #sizeOf(writers: string): Size {
    let size = noSize
    for (const path of [writers, ...this.#validator.changes.appliedChildrenOf(writers)]) {
      const receipt = this.#read(path)
      if (receipt !== undefined) size = addSize(size, parseSize(receipt.data))
    }
    return size
  }

  /** The data is valid until the next call. */
  #read(path: string): PendingReading | undefined {
    const znode = this.#validator.changes.get(path)
    if (znode === undefined) return undefined
    this.isForbidden ||= !this.#validator.may(znode, 'read')
    return this.#validator.changes.borrow(znode)
  }
}
