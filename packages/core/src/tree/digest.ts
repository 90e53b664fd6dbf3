/**
 * The digest of the replicated state: the sum, modulo 2^64, of a 64-bit hash of every znode and
 * every session. Peers compare it at the same zxid (D1), and each snapshot contains it.
 *
 * The digest is part of the data format and of the peer protocol. The streams below, their order
 * and their constants never change within one format version. A record is hashed as a stream of
 * 32-bit words in two murmur3-like lanes. A number is two words, low then high. Text is its length,
 * then two UTF-16 units per word. Bytes are their length (-1 for absent data), then four bytes per
 * word, little-endian, the last word padded with zeros.
 *
 * No BigInt: the halves are int32, which V8 keeps unboxed. The hash is not cryptographic: it finds
 * defects and corruption, not forgery.
 */
import type { Acl } from '../access/acl.ts'
import type { SessionRecord, SnapshotSummary, ZnodeRecord } from './snapshot.ts'

const span = 2 ** 32

/** A sum of hashes. Each hash can be subtracted again. */
export class Digest {
  #low = 0
  #high = 0
  /** The last result, cached: it is read more often than it changes. */
  #shown = { low: 0, high: 0, hex: '0000000000000000' }

  add(low: number, high: number): void {
    const sum = this.#low + (low >>> 0)
    this.#low = sum >>> 0
    this.#high = (this.#high + high + (sum >= span ? 1 : 0)) >>> 0
  }

  subtract(low: number, high: number): void {
    const difference = this.#low - (low >>> 0)
    this.#low = difference >>> 0
    this.#high = (this.#high - high - (difference < 0 ? 1 : 0)) >>> 0
  }

  /** Returns this sum plus another one as 16 hexadecimal digits. */
  hexWith(other: Digest): string {
    const sum = this.#low + other.#low
    const low = sum >>> 0
    const high = (this.#high + other.#high + (sum >= span ? 1 : 0)) >>> 0
    if (low !== this.#shown.low || high !== this.#shown.high) {
      const hex = high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0')
      this.#shown = { low, high, hex }
    }
    return this.#shown.hex
  }

  /** The sum as 16 hexadecimal digits. */
  get hex(): string {
    return this.hexWith(zero)
  }
}

const zero = new Digest()

/**
 * Hashes one stream of words. `low` and `high` are the state, which can be saved and continued
 * later. After `finish` they are the hash.
 */
export class Hasher {
  low = 0
  high = 0

  begin(low: number, high: number): void {
    this.low = low
    this.high = high
  }

  /** Adds a 32-bit word. Each word maps the state one-to-one, so no earlier input is lost. */
  word(word: number): void {
    let k = Math.imul(word, 0xcc9e2d51)
    k = (k << 15) | (k >>> 17)
    let { low, high } = this
    low ^= Math.imul(k, 0x1b873593)
    low = (Math.imul(((low << 13) | (low >>> 19)) + high, 5) + 0xe6546b64) | 0
    high ^= Math.imul(k, 0x38b34ae5)
    high = (Math.imul(((high << 17) | (high >>> 15)) + low, 5) + 0x561ccd1b) | 0
    this.low = low
    this.high = high
  }

  /** Adds all words from `start` to `end`. */
  words(words: Int32Array, start: number, end: number): void {
    for (let at = start; at < end; at += 1) this.word(words[at] as number)
  }

  /** Adds a safe integer, such as a zxid, a session id or a time. */
  wide(value: number): void {
    this.word(value | 0)
    this.word(Math.floor(value / span) | 0)
  }

  text(text: string): void {
    const length = text.length
    this.word(length)
    const even = length & ~1
    for (let index = 0; index < even; index += 2) {
      this.word(text.charCodeAt(index) | (text.charCodeAt(index + 1) << 16))
    }
    if (even < length) this.word(text.charCodeAt(even))
  }

  bytes(bytes: Uint8Array | null): void {
    if (bytes === null) {
      this.word(-1)
      return
    }
    const length = bytes.length
    this.word(length)
    const even = length & ~3
    for (let index = 0; index < even; index += 4) {
      this.word(
        (bytes[index] as number) |
          ((bytes[index + 1] as number) << 8) |
          ((bytes[index + 2] as number) << 16) |
          ((bytes[index + 3] as number) << 24),
      )
    }
    if (even === length) return
    let tail = 0
    for (let index = length - 1; index >= even; index -= 1) {
      tail = (tail << 8) | (bytes[index] as number)
    }
    this.word(tail)
  }

  /** Turns the state into the hash. */
  finish(): void {
    let low = (this.low + this.high) | 0
    let high = (this.high + low) | 0
    low = avalanche(low)
    high = avalanche(high)
    low = (low + high) | 0
    this.low = low
    this.high = (high + low) | 0
  }
}

/** Murmur3's finalizer: every bit of the result depends on every bit of `h`. */
function avalanche(h: number): number {
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}

/** Begins the stream of a znode with its path. */
export function hashPath(hasher: Hasher, path: string): void {
  hasher.begin(0x5bd1e995, 0x27d4eb2f)
  hasher.text(path)
}

/** Ends the stream of a znode with its stat. Path and data come before. A `Znode` has the same words in its row. */
function hashStat(hasher: Hasher, znode: ZnodeRecord): void {
  hasher.wide(znode.czxid)
  hasher.wide(znode.mzxid)
  hasher.wide(znode.pzxid)
  hasher.wide(znode.ctime)
  hasher.wide(znode.mtime)
  hasher.word(znode.version)
  hasher.word(znode.createCount)
  hasher.word(znode.aversion)
  hasher.wide(znode.ephemeralOwner)
  hasher.wide(znode.reap)
  hashAcl(hasher, znode.acl)
  hasher.finish()
}

/** Adds the access list of a znode, which is the last part of its stream. */
export function hashAcl(hasher: Hasher, acl: Acl): void {
  hasher.word(acl === null ? -1 : acl.length)
  for (const { permissions, scheme, id } of acl ?? []) {
    hasher.word(permissions)
    hasher.text(scheme)
    hasher.text(id)
  }
}

/** Hashes a session. */
export function hashSession(hasher: Hasher, session: SessionRecord): void {
  hasher.begin(0x165667b1, 0x6c62272e)
  hasher.wide(session.id)
  hasher.wide(session.timeoutMs)
  hasher.bytes(session.password)
  hasher.word(session.host)
  hasher.wide(session.hostedSince)
  hasher.wide(session.lastRequestId)
  hasher.finish()
}

/** The part of a summary by which a snapshot's records are verified. */
type Totals = Pick<SnapshotSummary, 'znodeCount' | 'sessionCount' | 'digest'>

/** Counts and hashes records, without keeping them. */
export class RecordTally implements Totals {
  znodeCount = 0
  sessionCount = 0
  readonly #sum = new Digest()
  readonly #hasher = new Hasher()

  get digest(): string {
    return this.#sum.hex
  }

  addZnode(znode: ZnodeRecord): void {
    const hasher = this.#hasher
    hashPath(hasher, znode.path)
    hasher.bytes(znode.data)
    hashStat(hasher, znode)
    this.#sum.add(hasher.low, hasher.high)
    this.znodeCount += 1
  }

  addSession(session: SessionRecord): void {
    hashSession(this.#hasher, session)
    this.#sum.add(this.#hasher.low, this.#hasher.high)
    this.sessionCount += 1
  }

  /** Throws if the records differ from those that the summary describes. */
  assertMatches(summary: Totals): void {
    const [found, expected] = [formatTotals(this), formatTotals(summary)]
    if (found !== expected) throw new Error(`it has ${found}, but its summary has ${expected}`)
  }
}

function formatTotals({ znodeCount, sessionCount, digest }: Totals): string {
  return `${String(znodeCount)} znodes and ${String(sessionCount)} sessions with the digest ${digest}`
}

/**
 * Computes the digest of these records from scratch. A replica that holds them must have the same.
 */
export function digestOf(znodes: Iterable<ZnodeRecord>, sessions: Iterable<SessionRecord>): string {
  const tally = new RecordTally()
  for (const znode of znodes) tally.addZnode(znode)
  for (const session of sessions) tally.addSession(session)
  return tally.digest
}
