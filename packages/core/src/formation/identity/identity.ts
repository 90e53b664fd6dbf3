/**
 * The rule of identity: whose data it is. Replicas, clients and processes that share a directory all ask here.
 *
 * A head names its members, and so does every copy of it. So they are *withheld* from a process that has not shown that the head
 * is its own service's. The *route* of a process is a hash of how it reaches the storage. Another route refuses nobody, but needs a proof.
 *
 * Invariant U22: a process without the service's data joins or restores only with its secret, its schema and its current storage.
 * What a head does not record matches anything. test/simulated/model/identity.pml checks the rule.
 * strangers.ts has the rules about where a process runs.
 */
import type { Announcement } from '../../step/announcement.ts'
import type { Head, HeadReading, OwnIdentity, Withheld } from '../../step/archive.ts'
import { Hasher } from '../../tree/digest.ts'
import { isOwners, ownerOf, profileOf, type OwnData } from '../archive/head/own-data.ts'
import { isAhead, reachOf } from '../archive/head/reach.ts'
import type { Difference } from '../support/identity-reasons.ts'
import { otherEnvironmentOf } from './strangers.ts'

type Found = Extract<HeadReading, { readonly version: string }>

/** Returns true if both values are known, and differ. */
export function differs<T>(own: T | null | undefined, recorded: T | null | undefined): boolean {
  return (own ?? recorded) !== (recorded ?? own)
}

/** Returns `null` if the process has the head's secret and schema, or adopts its data. */
export function differenceOf(head: Head, own: OwnIdentity): Difference | null {
  const [schema, recorded] = [own.applicationSchema, profileOf(head)?.applicationSchema]
  const isSameSchema = schema === undefined || recorded === undefined || schema === recorded
  const hasOtherSecret = lacksSecretOf(head, own)
  if (isSameSchema && !hasOtherSecret) return null
  const adoption = adoptionOf(head, own)
  if (own.adopt === adoption) return null
  return { hasOtherSecret, schemas: isSameSchema ? undefined : { own: schema, recorded }, adoption }
}

/** The same for a replica. A directory with the owner's data replaces the proof of both. */
export function differenceWithData(head: Head, own: OwnIdentity, data: OwnData): Difference | null {
  return isOwners(data, head) ? null : differenceOf(head, own)
}

export function lacksSecretOf(head: Head, { fingerprintsFor }: OwnIdentity): boolean {
  const recorded = profileOf(head)?.fingerprints ?? []
  if (recorded.length === 0 || fingerprintsFor === undefined) return false
  return !fingerprintsFor(head.service).some((one) => recorded.includes(one))
}

/**
 * Returns the value of `adopt` for this head. It has the route, so that the value for a copy does not open the original. It has
 * what the head records, so that it opens nothing once the data is adopted. Every dump of one service needs the same value.
 */
export function adoptionOf(head: Head, { route }: OwnIdentity): string {
  const { fingerprints = [], applicationSchema = '' } = profileOf(head) ?? {}
  const hasher = new Hasher()
  hasher.wide(head.service)
  for (const text of [route, applicationSchema, ...fingerprints]) hasher.text(text)
  return (hasher.low >>> 0).toString(16).padStart(8, '0')
}

/** Returns the reading with a head that names no members. A claim then writes that head, so no successor looks for them either. */
export function withhold(reading: Found, cause: Withheld['cause']): Found {
  const { head } = reading
  const members = cause === 'refused' ? [] : (head.profile?.members ?? [])
  const profile = head.profile && { ...head.profile, members: [] }
  return { ...reading, head: { ...head, profile }, withheld: { cause, members } }
}

/** Examines each head that a process without data reads. */
export class IdentityCheck {
  readonly #own: OwnIdentity
  readonly #isDatabase: boolean
  #last: Head | undefined
  /** The route of the last leader whose write has appeared in this storage. */
  #provenRoute: string | undefined

  constructor(own: OwnIdentity, isDatabase: boolean) {
    this.#own = own
    this.#isDatabase = isDatabase
  }

  screen(reading: HeadReading): HeadReading {
    if (reading.head === null) return reading
    const { head } = reading
    const route = profileOf(head)?.route
    if (this.#last !== undefined && isRenewalOf(this.#last, head)) this.#provenRoute = route
    this.#last = head
    if (head.movedTo !== undefined || differenceOf(head, this.#own) !== null)
      return withhold(reading, 'refused')
    // A release that states no environment in its handshake could not refuse this process itself.
    if (!differs(this.#own.route, route) && otherEnvironmentOf(head, this.#own) !== null)
      return withhold(reading, 'refused')
    // A database tells which heads it has inherited. Any other is a fresh write.
    const isProven = this.#isDatabase || route === this.#provenRoute
    return isProven || !differs(this.#own.route, route) ? reading : withhold(reading, 'unproven')
  }
}

/** Returns true if a leader has written `head` right after `before`. A later copy of the original skips some writes. */
function isRenewalOf(before: Head, head: Head): boolean {
  const isLeaders = head.profile?.renewedAtMs !== before.profile?.renewedAtMs
  return isLeaders && head.counter === before.counter + 1
}

/**
 * Tells from the answers of the withheld members what a replica does. It waits while they serve, because they would write a head of
 * their own storage within seconds. If they cannot write, it joins them only by their own route (U16). With another user at their
 * origin, it continues from the storage instead, which is right for both the original and a copy behind the same pooler.
 */
export function judgeMembers(
  head: Head,
  own: { readonly origin: string; readonly route: string },
  answers: readonly Announcement[],
): Pick<Withheld, 'isServed' | 'isLockedOut'> {
  const served = answers.filter(({ leader }) => leader !== 0)
  // A follower that fails says nothing about its leader. Without a leader, only data that is no older is worth a wait.
  const deciding =
    served.length > 0
      ? served.filter(({ id, leader }) => id === leader)
      : answers.filter((one) => one.ensembleId === ownerOf(head) && !isAhead(reachOf(head), one))
  const areFailing =
    head.profile?.origin === own.origin &&
    deciding.length > 0 &&
    deciding.every(({ ownership }) => ownership?.isHeadFailing === true)
  const isLockedOut = areFailing && !differs(own.route, head.profile.route)
  return { isServed: served.length > 0 && (isLockedOut || !areFailing), isLockedOut }
}
