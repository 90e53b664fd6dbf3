/**
 * Lets the leader run the batches of a table that have only commands, so that nothing is read first, and writers of one key do
 * not conflict. batch.ts runs all other batches, and those that the leader declines.
 */
import type { ReadResult, Session } from '@conclave/core'
import {
  commandKinds,
  isCommand,
  maxBatchBytes,
  maxBatchCommands,
  nameOf,
  Put,
  resultsIn,
  writeTableBatch,
  type Command,
  type FieldWriter,
  type NamedCommand,
} from '@conclave/core/internal'
import { freeBuffer } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import type { Delegation } from '../support/writes/delegation.ts'
import { Turn } from '../support/writes/turns.ts'
import type { Lane } from '../support/writes/write-queue.ts'
import { receiptIfApplied, type Receipt } from './receipt.ts'
import type { TableReader } from './table-reader.ts'
import type { QueuedMutation } from './writer.ts'

/** Smaller values are left to the garbage collector, which the objects of their calls keep busy anyway. */
const minFreedBytes = 512

type TableLane = Lane<QueuedMutation, unknown>

/** A command with its callers. A put also stands for the puts of its key that came right before it. */
interface Chosen extends NamedCommand {
  command: Command<unknown>
  readonly calls: PendingCall<unknown>[]
}

export class DelegatedBatches {
  /**
   * True if the last batch has changed nothing, as with refused takes or deletions of absent keys. The next one will probably do
   * the same, which needs no commit if it reads first.
   */
  wasIdle = false
  readonly #delegation: Delegation
  /** The receipt after the last batch, if the leader has run that. */
  #known: { readonly session: Session; readonly receipt: Receipt } | undefined

  constructor(delegation: Delegation) {
    this.#delegation = delegation
  }

  /** Writes the next batch. Returns false if that must read first. */
  async write(
    reader: TableReader,
    lane: TableLane,
    session: Session,
    signal: AbortSignal,
  ): Promise<boolean> {
    let receipt = this.#known?.session === session ? this.#known.receipt : undefined
    this.#known = undefined
    if (!this.#delegation.isOpen(session) || reader.fullness.refusal !== undefined) return false
    if (receipt === undefined && this.#choose(lane) !== undefined)
      receipt = await orAborted(reader.findReceipt(session), signal)
    if (receipt === undefined) return false
    const before = receipt
    const { context, layout, writerId } = reader
    const send = (hasQueued: boolean): Promise<boolean | 'tickets'> =>
      context.commits.pass(1, () => this.#send(reader, lane, session, before, hasQueued, signal))
    const outcome = await send(false)
    if (outcome !== 'tickets') return outcome
    await new Turn(session, layout.turns, writerId, context.clock).letOthersPass(signal)
    return (await send(true)) === true
  }

  async #send(
    reader: TableReader,
    lane: TableLane,
    session: Session,
    before: Receipt,
    hasQueued: boolean,
    signal: AbortSignal,
  ): Promise<boolean | 'tickets'> {
    const commands = this.#choose(lane)
    if (commands === undefined) return false
    const calls: PendingCall<unknown>[] = []
    for (const one of commands) for (const call of one.calls) calls.push(call)
    lane.onSending(calls, async (later) => {
      const found = await receiptIfApplied(reader.dependenciesOf(later), before)
      if (found !== undefined) settle(commands, found)
    })
    const { path, stat } = before
    const write = (fields: FieldWriter): void =>
      writeTableBatch(fields, { receiptVersion: stat.version, hasQueued, commands })
    const sentMs = reader.clock.localMs
    const after = await this.#delegation.send(session, path, write, signal)
    if (typeof after === 'string') {
      lane.onAnswered()
      return after === 'tickets' && after
    }
    reader.clock.onWritten(session, after.stat.mtime, sentMs)
    reader.onDelegated(before.data, after.data, commands[0]?.command.adds?.capacity)
    this.#known = { session, receipt: { path, data: after.data, stat: after.stat } }
    this.wasIdle = !settle(commands, after)
    return true
  }

  /**
   * Returns the commands of the first calls, or `undefined` if the next batch must read. Once the batch is full, it still takes
   * later puts of its keys, so that only the last of several large values is written.
   */
  #choose({ waiting }: TableLane): Chosen[] | undefined {
    const chosen: Chosen[] = []
    /** The last command of each key, or `null` after a call that is left for the next batch. */
    const latest = new Map<string, Chosen | null>()
    let [bytes, willWrite] = [0, !this.wasIdle]
    for (const { item, call } of waiting) {
      const { path, change } = item
      const last = latest.get(path)
      const isFull = bytes >= maxBatchBytes || latest.size > chosen.length
      if (
        isCommand(change) &&
        change.kind === commandKinds.put &&
        last?.command.kind === change.kind
      ) {
        bytes += Math.max(0, bytesOf(change) - bytesOf(last.command))
        if (bytes > 2 * maxBatchBytes) break
        last.command = change
        last.calls.push(call)
      } else if (chosen.length === maxBatchCommands || latest.size === maxBatchCommands) break
      else if (isFull) latest.set(path, null)
      else if (isCommand(change)) {
        const own = { name: nameOf(path), command: change, calls: [call] }
        chosen.push(own)
        latest.set(path, own)
        bytes += bytesOf(change)
        willWrite ||= change.kind === commandKinds.put || change.kind === commandKinds.increment
      } else return undefined
    }
    return willWrite && chosen.length > 0 ? chosen : undefined
  }
}

function bytesOf({ adds }: Command<unknown>): number {
  return adds === undefined ? 0 : adds.bytes + 2 * adds.storedKey.length
}

/** Resolves the calls with the results in the receipt. Returns true if one of them has certainly changed its key. */
function settle(commands: readonly Chosen[], receipt: ReadResult): boolean {
  const numbers = resultsIn(receipt.data)
  let [at, hasChanged] = [0, false]
  const next = (): number => numbers[at++] ?? NaN
  for (const { command, calls } of commands) {
    const result = command.loadResult(next, receipt.stat.mtime)
    hasChanged ||=
      result !== false && (result as { isAllowed?: boolean } | undefined)?.isAllowed !== false
    for (const call of calls) call.resolve(result)
    // The payload is the copy that `set` has made. Only a batch that reads first shows it to other calls.
    if (command instanceof Put && command.payload.length >= minFreedBytes)
      freeBuffer(command.payload.buffer)
  }
  return hasChanged
}
