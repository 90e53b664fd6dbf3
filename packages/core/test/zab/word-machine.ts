/**
 * The state machine for tests of agreement. Its state is the list of applied words, so a test can
 * read the result directly.
 */
import type { Configuration } from '../../src/ensemble/configuration.ts'
import type { PeerId } from '../../src/ids.ts'
import type { Replica } from '../../src/state/replica.ts'
import type { Txn } from '../../src/state/txn.ts'
import type { SessionHeartbeats } from '../../src/step/messages.ts'
import { type Page, type PageCodec, type PageDraft } from '../../src/state/page.ts'
import { noPage, type PageEnd } from '../../src/zxid.ts'
import type { StateMachine } from '../../src/zab/state-machine.ts'
import { advanceZxid, counterOf, epochOf, makeZxid, type Zxid } from '../../src/zxid.ts'

/** Reads txns as words: agreement never looks inside a page. */
function asWords(txns: readonly Txn[]): readonly string[] {
  return txns as unknown as readonly string[]
}

export function wordsOf(page: Page): readonly string[] {
  return String.fromCodePoint(...page.bytes)
    .split(' ')
    .slice(3)
}

/** Returns the word that stands for a change of the configuration. */
export function configurationWord(configuration: Configuration): string {
  return JSON.stringify(configuration)
}

function isConfiguration(word: string): boolean {
  return word.startsWith('{')
}

/** Returns a page of words that follows `previous`. */
export function pageOf(first: Zxid, previous: PageEnd, ...words: string[]): Page {
  const txns = words as unknown as readonly Txn[]
  return wordCodec.encode({ first, previous, reconfigures: false, txns })
}

/** Encodes pages of words. The CRC is a small hash of the whole page. */
export const wordCodec: PageCodec = {
  encode({ first, previous, reconfigures, txns }: PageDraft): Page {
    const words = asWords(txns)
    const last = advanceZxid(first, words.length - 1)
    const text = [first, previous.last, previous.crc, ...words].join(' ')
    let crc = 7
    for (const letter of text) crc = (Math.imul(crc, 31) + (letter.codePointAt(0) ?? 0)) >>> 0
    const bytes = new Uint8Array(text.length)
    for (let i = 0; i < text.length; i += 1) bytes[i] = text.codePointAt(i) ?? 0
    const { last: previousLast, crc: previousCrc } = previous
    return { first, last, crc, previousLast, previousCrc, reconfigures, bytes }
  },
  parse: () => {
    throw new Error('not used')
  },
  decode: (page) => {
    const txns = wordsOf(page).map((word) =>
      isConfiguration(word)
        ? { type: 'configure', configuration: JSON.parse(word) as Configuration }
        : word,
    )
    return txns as unknown as readonly Txn[]
  },
}

/** The contents of a snapshot: the words up to a page end. */
export interface WordSnapshot {
  readonly words: readonly string[]
  readonly end: PageEnd
}

/** A frozen list of words that is being written to the snapshot. */
export interface WordCheckpoint {
  readonly summary: { readonly end: PageEnd }
  readonly snapshot: WordSnapshot
}

/** Stands for a `Replica`, as far as agreement uses one. */
export class WordReplica {
  readonly words: string[]
  end: PageEnd
  dirtyCount = 0
  dirtyBytes = 0
  readonly configuration = null

  constructor({ words, end }: WordSnapshot = { words: [], end: noPage }) {
    this.words = [...words]
    this.end = end
  }

  freeze(): WordCheckpoint {
    this.dirtyCount = 0
    this.dirtyBytes = 0
    return { summary: { end: this.end }, snapshot: { words: [...this.words], end: this.end } }
  }

  asReplica(): Replica {
    return this as unknown as Replica
  }
}

export interface WordMachineOptions {
  /** If true, the first page of an ensemble lists its members, as in a real peer. */
  readonly foundingPage?: boolean
  /** Maximum number of words in a page. */
  readonly pageWords?: number
  /** The last counter of an epoch. */
  readonly maxCounter?: number
  /** Number of watch events that each page causes. */
  readonly eventsPerPage?: number
  readonly onApply?: (page: Page) => void
  readonly onReplaced?: (replica: WordReplica) => void
  readonly onLead?: (epoch: number) => void
}

export class WordMachine implements StateMachine {
  replica: WordReplica
  /** The calls from agreement, in order. */
  /** For each read index request: whether it needed no round. */
  readonly confirmedRequests: boolean[] = []
  readonly told: string[] = []
  readonly confirmed: number[] = []
  readonly #options: WordMachineOptions
  #words: string[] = []
  #epoch = 0
  #lastCounter = 0
  #draining = false

  constructor(replica = new WordReplica(), options: WordMachineOptions = {}) {
    this.replica = replica
    this.#options = options
  }

  get applied(): readonly string[] {
    return this.replica.words
  }

  get end(): PageEnd {
    return this.replica.end
  }

  get digest(): string {
    return this.applied.join(' ')
  }

  get waitingCount(): number {
    return Math.min(this.#words.length, this.#room)
  }

  get counterExhausted(): boolean {
    return this.#epoch > 0 && this.#room === 0
  }

  get configuration(): Configuration | null {
    if (this.#options.foundingPage === true && !this.applied.some(isConfiguration)) return null
    return { ensembleId: 1, version: 1, members: [] }
  }

  get #room(): number {
    return (this.#options.maxCounter ?? Infinity) - this.#lastCounter
  }

  propose(...words: readonly string[]): void {
    if (!this.#draining) this.#words.push(...words)
  }

  apply(page: Page): number {
    const { last, crc } = this.replica.end
    if (page.previousLast !== last || page.previousCrc !== crc) {
      throw new Error('Z5: a page is applied that does not follow')
    }
    this.#options.onApply?.(page)
    this.replica.words.push(...wordsOf(page))
    this.replica.end = { last: page.last, crc: page.crc }
    this.replica.dirtyCount += 1
    this.replica.dirtyBytes += page.bytes.length
    return this.#options.eventsPerPage ?? 0
  }

  replaceReplica(replica: Replica): void {
    this.replica = replica as unknown as WordReplica
    this.#options.onReplaced?.(this.replica)
  }

  configure(configuration: Configuration): void {
    this.told.push('configure')
    this.propose(configurationWord(configuration))
  }

  lead(epoch: number): void {
    this.#options.onLead?.(epoch)
    this.#epoch = epoch
    this.#lastCounter = 0
    this.#words = []
    this.#draining = false
    this.told.push(`lead ${String(epoch)}`)
  }

  follow(leader: PeerId, epoch: number): void {
    this.told.push(`follow ${String(leader)} ${String(epoch)}`)
  }

  readonly isReconfiguring = false

  renumber(): void {
    this.told.push('renumber')
  }

  endSessions(): void {
    this.told.push('end sessions')
  }

  dropLeader(): void {
    this.#epoch = 0
    this.#words = []
    this.told.push('look')
  }

  nextDraft(previous: PageEnd): PageDraft | null {
    const most = Math.min(this.waitingCount, this.#options.pageWords ?? 1_000)
    if (most === 0) return null
    const configuration = this.#words.slice(0, most).findIndex(isConfiguration)
    const reconfigures = configuration >= 0
    const count = reconfigures ? configuration + 1 : most
    const words = this.#words.splice(0, count)
    const follows = epochOf(previous.last) === this.#epoch
    const first = follows ? advanceZxid(previous.last) : makeZxid(this.#epoch, 1)
    this.#lastCounter = counterOf(first) + count - 1
    return { first, previous, reconfigures, txns: words as unknown as readonly Txn[] }
  }

  drain(): void {
    this.#draining = true
  }

  onRequests(): null {
    return null
  }

  onSessionRequests(): void {
    this.told.push('session-requests')
  }

  onSessionMoves(): void {
    this.told.push('session-moves')
  }

  onSyncRequest(_from: number, _sync: number, isConfirmed: boolean): void {
    this.told.push('sync-request')
    this.confirmedRequests.push(isConfirmed)
  }

  onSyncReply(): void {
    this.told.push('sync-reply')
  }

  onLearnerGone(peer: PeerId): void {
    this.told.push(`gone ${String(peer)}`)
  }

  onRoundConfirmed(round: number): void {
    this.confirmed.push(round)
  }

  takeSessionHeartbeats(): SessionHeartbeats | null {
    return null
  }

  onSessionHeartbeats(): void {
    this.told.push('proofs')
  }

  proofsAcknowledged(): number {
    return 0
  }

  onHeartbeatsAcknowledged(): void {
    this.told.push('acknowledged')
  }
}
