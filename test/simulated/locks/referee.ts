/** Watches all owners from outside, and reports each broken rule of the lock table. */
import type { Session } from 'conclave'
import type { Owner } from 'conclave/recipes'

interface Turn {
  readonly owner: Owner
  readonly isShared: boolean
  readonly who: string
}

/** Operators take this lock from its holders. A revoked owner may learn that late, so only its guarded writes are judged. */
export const forcedName = 'forced'

export class Referee {
  ownerCount = 0
  readonly #require: (condition: boolean, rule: string) => void
  readonly #turns = new Map<string, Turn[]>()
  /** For each name, the highest token of a writer, and of any owner. */
  readonly #highest = new Map<string, { writer: bigint; any: bigint }>()
  readonly #tokens = new Set<bigint>()

  constructor(require: (condition: boolean, rule: string) => void) {
    this.#require = require
  }

  /** Call it when an owner begins. */
  onOwner(name: string, turn: Turn): void {
    const { owner, isShared, who } = turn
    const { token } = owner
    this.#require(!this.#tokens.has(token), `L3: only one owner has the token ${token}`)
    this.#tokens.add(token)
    if (owner.signal.aborted || name === forcedName) return
    this.ownerCount += 1
    const live = this.#liveTurns(name)
    const rival = live.find((one) => !isShared || !one.isShared)
    this.#require(rival === undefined, `L1: ${who} has ${name} beside ${rival?.who}`)
    this.#turns.set(name, [...live, turn])
    const highest = this.#highest.get(name) ?? { writer: 0n, any: 0n }
    const least = isShared ? highest.writer : highest.any
    this.#require(token > least, `L3: the token ${token} of ${name} is above ${least}`)
    if (token > highest.any) highest.any = token
    if (!isShared) highest.writer = token
    this.#highest.set(name, highest)
  }

  /** Checks that `holder()` does not miss an owner that has the lock throughout the call. */
  async checkHolder(name: string, read: () => Promise<unknown>): Promise<void> {
    const before = this.#liveTurns(name)
    const isFree = (await read()) === undefined
    const missed = before.find(({ owner }) => isFree && !owner.signal.aborted)
    this.#require(missed === undefined, `L5: holder() finds ${name} held by ${missed?.who}`)
  }

  /**
   * Checks the journal, to which each write has added its name, its token and the version that its owner had read. Each owner
   * must have read all writes of its predecessors.
   */
  async checkJournal(session: Session): Promise<void> {
    const last = new Map<string, { count: number; token: bigint }>()
    const names = await session.children('/journal', { read: 'linearizable' })
    for (const line of names.toSorted((a, b) => a.slice(-10).localeCompare(b.slice(-10)))) {
      const [name = '', token = '', version] = line.split('-')
      const before = last.get(name) ?? { count: 0, token: 0n }
      this.#require(BigInt(token) > before.token, `L9: ${line} follows token ${before.token}`)
      this.#require(Number(version) === before.count, `L8: ${line} is write ${before.count}`)
      last.set(name, { count: before.count + 1, token: BigInt(token) })
    }
  }

  #liveTurns(name: string): Turn[] {
    return (this.#turns.get(name) ?? []).filter(({ owner }) => !owner.signal.aborted)
  }
}
