/**
 * A *reservation* stands in the place of a key while `getOrSet` loads its value (ADR 0101). It is an entry that has expired at
 * time 0, and its payload is a random token. So every release reads it as absent, and every write, deletion or `clear` of the
 * key replaces or removes it.
 *
 * Invariant: a token is never written where it is not already, except by the mutation that makes it. So a reservation that
 * still has its token proves that nobody has written the key since.
 */
import {
  removeExpired,
  unexpired,
  type Addition,
  type Entry,
  type Mutation,
} from '@conclave/core/internal'
import { packValue, unpackValue } from '../support/encoding/message-pack.ts'

export const reservedExpiryMs = 0
/** A sweep spares a reservation for this long after its last renewal, because even an overdue load may fill it. */
const sparedMs = 60_000
const destination = { what: 'a reservation', maxBytes: Infinity, remedy: '' }

export interface Reservation {
  readonly token: string
  /** The leader's time of its last write; `undefined` if that is not committed yet. */
  readonly renewedMs: number | undefined
}

/** What a read has found instead of a value. */
export class Miss {
  readonly reservation: Reservation | undefined
  /** The id in the entry of a direct map, if no process has sent its value. */
  readonly lostId: string | undefined

  constructor(reservation?: Reservation, lostId?: string) {
    this.reservation = reservation
    this.lostId = lostId
  }
}

export function isReservation(entry: Entry | undefined): boolean {
  return entry?.expiresMs === reservedExpiryMs
}

export function reservationOf(entry: Entry | undefined): Reservation | undefined {
  if (entry === undefined || !isReservation(entry)) return undefined
  return { token: unpackValue(entry.payload) as string, renewedMs: entry.writtenMs }
}

/**
 * Reserves a key that is free, or is as `miss` has found it. The result is the caller's token, another's reservation, or
 * `undefined` if the key has a value. A reservation that is taken over keeps its token, so the first load to end fills it.
 */
export function reserve(
  adds: Addition,
  newToken: string,
  { reservation: lapsed, lostId }: Miss,
): Mutation<string | Reservation | undefined> {
  return {
    adds,
    isStrict: false,
    apply(entry, time) {
      const standing = reservationOf(entry)
      if (standing !== undefined) {
        const isLapsed = standing.token === lapsed?.token && standing.renewedMs === lapsed.renewedMs
        if (!isLapsed) return { entry, result: standing }
        return { entry: entryOf(standing.token), result: standing.token }
      }
      const live = unexpired(entry, time)
      const isFree =
        live === undefined || (lostId !== undefined && unpackValue(live.payload) === lostId)
      return isFree ? { entry: entryOf(newToken), result: newToken } : { entry, result: undefined }
    },
  }
}

/** Replaces the reservation with this token by `next`, or removes it. The result is false if it is gone. */
export function replaceReserved(token: string, next?: Entry, adds?: Addition): Mutation<boolean> {
  return {
    adds,
    isStrict: false,
    apply(entry) {
      const isReserved = reservationOf(entry)?.token === token
      return { entry: isReserved ? next : entry, result: isReserved }
    },
  }
}

export function renew(token: string, adds: Addition): Mutation<boolean> {
  return replaceReserved(token, entryOf(token), adds)
}

/** Like `removeExpired`, but it spares a reservation that may be in use. */
export const sweepEntry: Mutation<number> = {
  isStrict: false,
  apply: (entry, time) =>
    isReservation(entry) && !time.hasPassed((entry?.writtenMs ?? Infinity) + sparedMs)
      ? { entry, result: reservedExpiryMs }
      : removeExpired.apply(entry, time),
}

function entryOf(token: string): Entry {
  return { payload: packValue(token, destination), expiresMs: reservedExpiryMs }
}
