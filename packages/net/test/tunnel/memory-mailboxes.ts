/** The table of mailboxes in memory, with the faults of a database. The simulation of routes uses it too. */
import type { Clock } from '@conclave/runtime'
import type { Mailbox, OpenMailbox } from '../../src/tunnel/mailbox.ts'

/** After `loses the answer`, the statement has taken effect. */
export type Fault = 'refuses' | 'hangs' | 'loses the answer'
export type CallKind = 'send' | 'take'

/** How one process reaches the database. */
export interface Access {
  readonly clock: Clock
  /** False behind a pooler. */
  readonly hasBell: boolean
  faultOf(kind: CallKind): Fault | undefined
}

/** The time limit of a real mailbox. */
const limitMs = 3_000

export class MemoryMailboxes {
  tableBytes = 0
  /** The statements so far, and those among them that have needed a connection of their own. */
  readonly counts = { send: 0, take: 0, active: 0 }
  /** The time that a statement takes to arrive, and its answer to return. */
  travelMs = (): number => 1
  readonly #rows = new Map<string, { readonly number: number; readonly bytes: Buffer }[]>()
  readonly #bells = new Set<{ readonly name: string; readonly ring: () => void }>()
  #rowCount = 0

  /** Loses all letters, as a crash of the database does. */
  empty(): void {
    this.#rows.clear()
  }

  bytesFor(name: string): number {
    return (this.#rows.get(name) ?? []).reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  insert(name: string, bytes: Buffer): void {
    this.#rows.getOrInsert(name, []).push({ number: (this.#rowCount += 1), bytes })
    for (const bell of this.#bells) if (bell.name === name) bell.ring()
  }

  opener(access: Access): OpenMailbox {
    return (name, onRing) => {
      const bell = { name, ring: () => access.clock.after(this.travelMs(), onRing) }
      let cursor = 0
      const call = async <T>(kind: CallKind, isDormant: boolean, perform: () => T): Promise<T> => {
        if (!isDormant && access.hasBell) this.#bells.add(bell)
        this.counts[kind] += 1
        this.counts.active += Number(!isDormant)
        try {
          return await this.#perform(access, kind, perform)
        } finally {
          mailbox.tableBytes = this.tableBytes
          mailbox.hasBell = this.#bells.has(bell)
        }
      }
      const mailbox = {
        hasBell: false,
        tableBytes: 0,
        send: (letters, isDormant) =>
          call('send', isDormant, () => letters.forEach((bytes, to) => this.insert(to, bytes))),
        take: async (isDormant) => {
          const rows = await call('take', isDormant, () => this.#unread(name, cursor))
          cursor = rows.at(-1)?.number ?? cursor
          return rows.map(({ bytes }) => bytes)
        },
        close: () => void this.#bells.delete(bell),
      } satisfies Mailbox as { -readonly [Key in keyof Mailbox]: Mailbox[Key] }
      return mailbox
    }
  }

  #unread(name: string, cursor: number): { number: number; bytes: Buffer }[] {
    const rows = (this.#rows.get(name) ?? []).filter(({ number }) => number > cursor)
    this.#rows.set(name, [...rows])
    return rows
  }

  async #perform<T>(access: Access, kind: CallKind, perform: () => T): Promise<T> {
    const fault = access.faultOf(kind)
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => access.clock.after(ms, resolve))
    await sleep(fault === 'hangs' ? limitMs : this.travelMs())
    if (fault === 'hangs' || fault === 'refuses') throw new Error(`the database ${fault}`)
    const result = perform()
    await sleep(this.travelMs())
    if (fault !== undefined) throw new Error(`the database ${fault}`)
    return result
  }
}
