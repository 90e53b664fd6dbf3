/** Opens the tail of a queue that is full, and warns of one that grows large. */
import type { Session } from '@conclave/core'
import { messageOf, Throttle } from '@conclave/core/internal'
import { warn } from '@conclave/runtime'
import { newSecret } from '../../support/encoding/sealing.ts'
import { isEnding } from '../../support/error-codes.ts'
import { isConflict, isTransient } from '../../support/writes/retry.ts'
import { formatSettings, hasBackpressure } from '../format/settings.ts'
import type { QueueState } from '../queue-state.ts'
import {
  emptyChange,
  formatChange,
  formatTailRecord,
  tailLimits,
  type OpenTail,
} from '../tail/tail-record.ts'

/** After a failure, adds are refused for this long without another attempt. */
const refusingMs = 5_000
/** Kept ids leave the memory only when their time is up, so rows would wait for that. */
const maxKeptShare = 3 / 4
const warnedShare = 1 / 4

/** `later` if the next pass will try to open the tail. Otherwise why there is none; `undefined` without a database. */
export type TailAnswer = 'later' | { readonly obstacle: string } | undefined

export class TailOpener {
  /** True if `open` must be awaited before the next draft. */
  isWanted = false
  readonly #state: QueueState
  readonly #warnings = new Throttle(3_600_000)
  #refusal: { readonly obstacle: string; readonly untilMs: number } | undefined

  constructor(state: QueueState) {
    this.#state = state
  }

  /** `keptBytes` is the size of the ids of done jobs. */
  request(keptBytes: number): TailAnswer {
    const { tail, clock, settings } = this.#state
    if (tail.table === undefined || keptBytes > maxKeptShare * settings.value.maxBytes)
      return undefined
    if (this.#refusal !== undefined && clock.localMs < this.#refusal.untilMs) return this.#refusal
    this.isWanted = true
    return 'later'
  }

  /** If another process is quicker, this does nothing. The caller must load the settings again. */
  async open(session: Session): Promise<void> {
    const state = this.#state
    this.isWanted = false
    try {
      if (!state.hasLatestFormat) await state.raiseFormat(session, 'settled')
      if (state.hasLatestFormat) await this.#create(session)
      else
        this.#refuse('that would lock out 0.13.0, and so waits for an hour without its processes')
    } catch (error) {
      if (isTransient(error) || isEnding(error) || session.alive.aborted) throw error
      if (!isConflict(error)) this.#refuse(messageOf(error))
    }
  }

  warnIfLarge({ jobCount, bytes }: OpenTail): void {
    const { what, clock } = this.#state
    const { maxBytes } = tailLimits
    if (bytes < warnedShare * maxBytes || !this.#warnings.admits(clock.localMs)) return
    warn(
      'CONCLAVE_QUEUE_BACKLOG',
      `The ${what} has a large backlog in the database. Its ${jobCount} jobs there count ${bytes} bytes, and add() rejects from ${maxBytes} on: let the workers catch up, and check the database's free space.`,
    )
  }

  async #create(session: Session): Promise<void> {
    const { layout, tail, host, settings } = this.#state
    const { alive } = session
    if (settings.value.hasTail) return
    const record = await tail.readRecord(session, alive)
    const { entropy } = host.sessions
    const [id, token, number] = [entropy.id(), entropy.id(), (record?.number ?? 0) + 1]
    const open = { id, secret: newSecret(), token, previousToken: token, jobCount: 0, bytes: 0 }
    await tail.askOnce(alive, (table, limit) =>
      table.create(id, layout.root, { number, token }, limit),
    )
    const [text, change] = [formatTailRecord({ number, open }), formatChange(emptyChange(token))]
    const isTailByDefault = !hasBackpressure(settings.value) || undefined
    const txn = session.txn()
    txn.set(
      layout.root,
      formatSettings({ ...settings.value, hasTail: true, isTailByDefault }),
      settings.version,
    )
    if (record === undefined) txn.create(layout.tail, text).create(layout.tailChange, change)
    else txn.set(layout.tail, text, record.version).set(layout.tailChange, change)
    try {
      await txn.create(layout.arrivals).commit()
    } catch (error) {
      if (!isTransient(error) && !isEnding(error)) await tail.drop(id, alive)
      throw error
    }
  }

  #refuse(obstacle: string): void {
    this.#refusal = { obstacle, untilMs: this.#state.clock.localMs + refusingMs }
  }
}
