/**
 * The zxid: the position of a txn in the history that all peers share.
 *
 * It is a safe integer, `epoch * 2^32 + counter`, so it can be compared with `<` and used as a key of a
 * `Map`. All arithmetic is in this file: a counter never overflows into the epoch, and bitwise
 * operators are not used, because they cut to 32 bits. 64-bit forms exist only for ZooKeeper clients
 * and in fencing tokens.
 *
 * Unlike in ZooKeeper, the epoch has 21 bits, not 32, so that a zxid is a safe integer (ADR 0002). Invariant Z16:
 * neither the epoch nor the counter ever overflows; both are checked here.
 */
import { assert } from './assert.ts'

declare const zxidBrand: unique symbol
/**
 * The position of a write in the one order that all peers agree on. It is a number: a later write has a
 * larger one. `formatZxid` prints it.
 */
export type Zxid = number & {
  /** Keeps other numbers out. It has no value at runtime. */
  readonly [zxidBrand]: true
}

const counterSpan = 2 ** 32
/** The last possible epoch: 2^21 - 1, so that every zxid is a safe integer. */
export const maxEpoch = 2 ** 21 - 1
/** The last counter of an epoch. */
export const maxCounter = counterSpan - 1

/** The log uses only the lower half of the counters. The upper half is for the tokens of the lock table (L3). */
export const maxLogCounter = 2 ** 31 - 1

/** The zxid before the first txn, which ends an empty history. */
export const zeroZxid = 0 as Zxid

/** Returns the zxid for an epoch and a counter. Throws if one is too large (Z16). */
export function makeZxid(epoch: number, counter: number): Zxid {
  assert(Number.isInteger(epoch) && epoch >= 0 && epoch <= maxEpoch, 'Z16: an epoch has 21 bits')
  assert(
    Number.isInteger(counter) && counter >= 0 && counter <= maxCounter,
    'Z16: a counter has 32 bits',
  )
  return (epoch * counterSpan + counter) as Zxid
}

/** Returns the epoch of the leader that made the txn. */
export function epochOf(zxid: Zxid): number {
  return Math.floor(zxid / counterSpan)
}

/** Returns the number of the txn within its epoch, starting with 1. */
export function counterOf(zxid: Zxid): number {
  return zxid % counterSpan
}

/** Returns the zxid that is `count` txns later in the same epoch. Throws if the epoch has no such zxid. */
export function advanceZxid(zxid: Zxid, count = 1): Zxid {
  return makeZxid(epochOf(zxid), counterOf(zxid) + count)
}

/**
 * Returns how many txns come after `applied`, up to `last`. If `last` is in a later epoch, assumes that all earlier
 * epochs are applied.
 */
export function txnsAfter(applied: Zxid, last: Zxid): number {
  if (last <= applied) return 0
  return epochOf(last) === epochOf(applied) ? last - applied : counterOf(last)
}

/** Returns true if a value from outside is a valid zxid. */
export function isZxid(value: unknown): value is Zxid {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/** Formats a zxid for people: `3:17`. */
export function formatZxid(zxid: Zxid): string {
  return `${String(epochOf(zxid))}:${String(counterOf(zxid))}`
}

/**
 * The end of a page (a batch of txns), as a position in a history. Equal zxids with different CRCs belong to different
 * histories.
 */
export interface PageEnd {
  readonly last: Zxid
  readonly crc: number
}

/** The end of an empty history. */
export const noPage: PageEnd = { last: 0 as Zxid, crc: 0 }

/** Returns true if both are the same position in the same history. */
export function samePageEnd(a: PageEnd, b: PageEnd): boolean {
  return a.last === b.last && a.crc === b.crc
}
