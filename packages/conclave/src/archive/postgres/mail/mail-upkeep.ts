/**
 * Keeps the table of mailboxes small: deletes old letters, and vacuums, because autovacuum comes only once a minute. It takes no
 * exclusive lock until the table is full, when the tunnel has stopped anyway. So the table keeps its largest size until then.
 */
import { maxTableBytes } from '@conclave/net'
import { realClock } from '@conclave/runtime'
import { PostgresLane, type LaneOptions } from '../postgres-lane.ts'
import type { Call } from './mail-lanes.ts'
import type { Cursor } from './mail-statements.ts'
import type { UsableTable } from './mail-table.ts'

const mib = 1024 * 1024
/** A deletion takes a transaction id, so it covers the letters of this time, or of this size. */
const discardAfter = { ms: 5_000, bytes: 4 * mib }
/** Each sweep reads the next slice of the table, so a large one delays no heartbeat. */
const sweeping = { everyMs: 60_000, pageCount: 2_048 }
/** A vacuum follows this many bytes of letters, or a quarter of the table's size if that is more. */
export const vacuumBytes = 32 * mib
/** Beside a long transaction a vacuum reads much and frees nothing. So the next one waits this many times as long as it has taken. */
const vacuumPauseFactor = 10
const maxVacuumMs = 600_000

export class MailUpkeep {
  /** The size of the table at the last deletion. */
  tableBytes = 0
  readonly #recipient: string
  readonly #laneOptions: LaneOptions
  /** The bytes that were sent and taken since the last deletion, and since the last vacuum. */
  readonly #movedBytes = { sinceDiscard: 0, sinceVacuum: 0 }
  #discarded: { readonly upTo: Cursor; readonly atMs: number } | undefined
  #swept = { upToPage: 0, atMs: realClock.nowMs() }
  /** The connection of the vacuum that runs. */
  #vacuumLane: PostgresLane | undefined
  #nextVacuumMs = -Infinity
  #isClosed = false

  constructor(recipient: string, laneOptions: LaneOptions) {
    this.#recipient = recipient
    this.#laneOptions = laneOptions
  }

  /** Counts letters that were sent or taken. */
  count(letters: Iterable<Buffer>): void {
    for (const { length } of letters) this.#movedBytes.sinceDiscard += length
  }

  /** Does what is due. The letters before `cursor` have been read. A full table is measured until it has shrunk. */
  async maybeTidy(call: Call, table: UsableTable, cursor: Cursor): Promise<void> {
    const nowMs = realClock.nowMs()
    const { upTo, atMs } = (this.#discarded ??= { upTo: cursor, atMs: nowMs })
    const { sinceDiscard } = this.#movedBytes
    if (sinceDiscard === 0 && !this.#isFull) return
    if (nowMs - atMs < discardAfter.ms && sinceDiscard < discardAfter.bytes) return
    const [row] = await call.query(table.statements.discard, [this.#recipient, ...upTo, ...cursor])
    this.tableBytes = Number(row?.['size'])
    this.#discarded = { upTo: cursor, atMs: nowMs }
    this.#movedBytes.sinceVacuum += sinceDiscard
    this.#movedBytes.sinceDiscard = 0
    if (nowMs - this.#swept.atMs >= sweeping.everyMs)
      await this.#sweep(call, table, Number(row?.['page_count']))
    const needsVacuum =
      this.#isFull || this.#movedBytes.sinceVacuum >= Math.max(vacuumBytes, this.tableBytes / 4)
    if (needsVacuum && table.isOwned && nowMs >= this.#nextVacuumMs) void this.#vacuum(table)
  }

  close(): void {
    this.#isClosed = true
    this.#vacuumLane?.close()
  }

  get #isFull(): boolean {
    return this.tableBytes >= maxTableBytes.all
  }

  async #sweep(call: Call, { statements }: UsableTable, pageCount: number): Promise<void> {
    const fromPage = this.#swept.upToPage < pageCount ? this.#swept.upToPage : 0
    this.#swept = { upToPage: fromPage + sweeping.pageCount, atMs: realClock.nowMs() }
    await call.query(statements.sweep, [`(${fromPage},0)`, `(${this.#swept.upToPage},0)`])
  }

  /** Has a connection of its own, because it can take long. If it fails, autovacuum still comes. */
  async #vacuum({ statements }: UsableTable): Promise<void> {
    if (this.#isClosed) return
    const begunMs = realClock.nowMs()
    const lane = (this.#vacuumLane = new PostgresLane(this.#laneOptions))
    const cancel = realClock.after(maxVacuumMs, () => lane.close())
    this.#nextVacuumMs = Infinity
    this.#movedBytes.sinceVacuum = 0
    await lane.query(statements.vacuum(this.#isFull), []).catch(() => undefined)
    cancel()
    lane.close()
    const nowMs = realClock.nowMs()
    this.#nextVacuumMs = nowMs + vacuumPauseFactor * (nowMs - begunMs)
  }
}
