/**
 * Explains why a connection does not become a link: the problem, the address and the fix. The other side
 * receives only a code and two version numbers, never a text. So neither side can write text into the
 * other's log: each makes its own sentence.
 */
import type { PeerId } from '@conclave/core/internal'
import { tooOld } from '@conclave/runtime'

/** These numbers are sent to other peers. They are never reused. */
export const refusalCodes = {
  /** The other side did not send a valid handshake. */
  NOT_A_PEER: 1,
  VERSION_MISMATCH: 2,
  OTHER_ENSEMBLE: 3,
  /** Another peer answers at the address of the listed one. */
  WRONG_PEER: 4,
  /** The other side has our own id. */
  OWN_ID: 5,
  /** The peer is not listed. */
  STRANGER: 6,
  WRONG_SECRET: 7,
  /** An older connection of this peer, or a second process with its id. */
  DUPLICATE: 8,
  /** The handshake was not finished before its deadline. */
  HANDSHAKE_TIMEOUT: 9,
  /** Too many connections have not proved their identity. */
  CROWDED: 10,
  /** One side speaks TLS, the other does not. */
  TLS_MISMATCH: 11,
  /** The certificate has expired, or is not valid yet. */
  CERTIFICATE_OUTDATED: 12,
  /** There is no certificate, or our authority has not signed it. */
  CERTIFICATE_UNKNOWN: 13,
  /** The certificate is for another host than the one that is listed for this peer. */
  CERTIFICATE_OF_ANOTHER: 14,
  /** No connection can be made to the address. Never sent, since there is no connection. */
  UNREACHABLE: 15,
  /** The server id of the other side is bound to another directory. */
  REPLACED: 16,
  /** A probe has reached a peer that uses a static member list. */
  NO_DISCOVERY: 17,
  /** The peer has `maxClients` clients. */
  TOO_MANY_CLIENTS: 18,
  /** The secret was proved, but TLS with its certificate has failed. */
  ENCRYPTION_FAILED: 19,
  /** One side runs in a preview, or in a duplicated environment, and the other does not run there. */
  OTHER_ENVIRONMENT: 20,
  /** A reason that only a later version knows. */
  UNKNOWN_REASON: 255,
} as const

export type RefusalCode = keyof typeof refusalCodes

export interface VersionRange {
  readonly min: number
  readonly max: number
}

/** The facts from which the sentence is made. */
export interface RefusalFacts {
  readonly code: RefusalCode
  readonly by: 'us' | 'them'
  /** Our own id. */
  readonly ownId: PeerId
  /** The peer that we wanted to reach, or that the other side claims to be; 0 if unknown. */
  readonly peer: PeerId
  readonly ourVersions: VersionRange
  readonly theirVersions: VersionRange | null
  /**
   * For `WRONG_PEER`: the peer that actually answered at the address that we dialled.
   */
  readonly answeredBy?: PeerId
  /** For `WRONG_PEER`: the peer that the other side meant to reach when it dialled us. */
  readonly takenFor?: PeerId
  /** For `UNREACHABLE` and `ENCRYPTION_FAILED`: the system's error code, such as `ECONNREFUSED`. */
  readonly systemError?: string
  /** For `UNREACHABLE` at a mailbox: why the tunnel has failed, with the remedy. */
  readonly tunnelFailure?: string
}

/** Returns the code for a number. */
export function refusalCodeOf(number: number): RefusalCode {
  const found = Object.entries(refusalCodes).find(([, value]) => value === number)
  return found === undefined ? 'UNKNOWN_REASON' : (found[0] as RefusalCode)
}

/** Returns a sentence with the problem and the fix. */
export function describeRefusal(facts: RefusalFacts, address: string): string {
  if (facts.tunnelFailure !== undefined)
    return `the route through the database fails: ${facts.tunnelFailure}`
  const them = facts.peer === 0 ? address : `peer ${facts.peer} (${address})`
  const [what, fix] = facts.by === 'us' ? refusedByUs(facts, them) : refusedByThem(facts, them)
  return `${what}; ${fix}`
}

const sameSecret = 'give every peer the same `secret`'
const checkAddresses = 'correct the addresses in `ensemble`'
const checkDirectories =
  'check that the addresses in `ensemble` and the data directories belong together'
const stopOne = 'stop one of the two, or give it an id of its own'
const sameTls = 'give every peer the option `tls`, or none'
const renewIt = 'renew it, and check the clocks of both peers'
const sameAuthority =
  'have one authority sign the certificates of all peers, for servers and clients alike, and pass it as `tls.ca`'
const nameHost =
  'have it issued for the host that `ensemble` lists for this peer (with discovery: for that name, or `tls.servername`), or turn `tls.hostnameVerification` off'
const learnsMembers = 'this ends once both know the current members'
const moreReplicas = 'run more replicas, or call join() only once in each process'
const unchangedBytes =
  'check that no proxy or firewall changes the bytes between the two, and that both runtimes allow TLS 1.3 with Ed25519'
const ownEnsembles = 'give each preview and environment its own `ensemble`'
const sameForm = 'restart every peer with discovery, one after the other'

function refusedByUs(facts: RefusalFacts, them: string): [what: string, fix: string] {
  switch (facts.code) {
    case 'NOT_A_PEER':
      return [`${them} does not speak the peers' protocol`, 'only peers may connect to this port']
    case 'VERSION_MISMATCH':
      return versionMismatch(facts, them)
    case 'OTHER_ENSEMBLE':
      return [`${them} belongs to another ensemble than we do`, checkDirectories]
    case 'WRONG_PEER':
      return wrongPeer(facts, them)
    case 'OWN_ID':
      return [
        `${them} has the id ${facts.ownId}, which is ours`,
        `give every peer its own id, and ${checkAddresses}`,
      ]
    case 'STRANGER':
      return [`${them} is not listed`, 'list it in `ensemble` on every peer, or stop it']
    case 'WRONG_SECRET':
      return [`${them} has another secret than we do`, sameSecret]
    case 'DUPLICATE':
      return [
        `${them} has a newer link than this one`,
        `if two processes run as peer ${facts.peer}, ${stopOne}`,
      ]
    case 'HANDSHAKE_TIMEOUT':
      return [`${them} did not finish its handshake in time`, 'check its load and the network']
    case 'CROWDED':
      return [
        `${them} was disconnected: too many connections have not proved their identity`,
        'let only peers reach this port',
      ]
    case 'TLS_MISMATCH':
      return [`${them} and we do not both speak TLS`, sameTls]
    case 'CERTIFICATE_OUTDATED':
      return [`${them} shows a certificate that is not valid at this time`, renewIt]
    case 'CERTIFICATE_UNKNOWN':
      return [`${them} shows no certificate that our authority has signed`, sameAuthority]
    case 'CERTIFICATE_OF_ANOTHER':
      return [`${them} shows a certificate for another host`, nameHost]
    case 'UNREACHABLE':
      return unreachable(facts, them)
    case 'REPLACED':
      return [`${them} uses a number that is bound to another directory`, learnsMembers]
    case 'NO_DISCOVERY':
      return [`${them} uses discovery, we have a list of members`, sameForm]
    case 'TOO_MANY_CLIENTS':
      return [`${them} was refused: this peer has reached its limit of clients`, moreReplicas]
    case 'ENCRYPTION_FAILED':
      return [`${them} and we could not encrypt the connection${causeOf(facts)}`, unchangedBytes]
    case 'OTHER_ENVIRONMENT':
      return [`${them} runs in another preview or environment than we do`, ownEnsembles]
    case 'UNKNOWN_REASON':
      return [`${them} was refused`, 'run the same version on all peers']
  }
}

function refusedByThem(facts: RefusalFacts, them: string): [what: string, fix: string] {
  switch (facts.code) {
    case 'NOT_A_PEER':
      return [
        `${them} refused us: it could not read our handshake`,
        'run the same version on all peers',
      ]
    case 'VERSION_MISMATCH':
      return versionMismatch(facts, `${them} refused us: it`)
    case 'OTHER_ENSEMBLE':
      return [`${them} refused us: it belongs to another ensemble than we do`, checkDirectories]
    case 'WRONG_PEER':
      return [
        `${them} refused us: it is not the peer that we have listed at this address`,
        checkAddresses,
      ]
    case 'OWN_ID':
      return [
        `${them} refused us: its own id is ${facts.ownId} too`,
        `give every peer its own id, and ${checkAddresses}`,
      ]
    case 'STRANGER':
      return [
        `${them} refused us: peer ${facts.ownId} is not listed there`,
        'list the same peers in `ensemble` everywhere',
      ]
    case 'WRONG_SECRET':
      return [`${them} refused us: it has another secret than we do`, sameSecret]
    case 'DUPLICATE':
      return [
        `${them} refused us: it has a newer link to peer ${facts.ownId}`,
        `if two processes run as peer ${facts.ownId}, ${stopOne}`,
      ]
    case 'HANDSHAKE_TIMEOUT':
      return [
        `${them} refused us: we did not finish our handshake in time`,
        'check our load and the network',
      ]
    case 'CROWDED':
      return [
        `${them} refused us: too many connections there have not proved their identity`,
        'let only peers reach that port',
      ]
    case 'TLS_MISMATCH':
      return [`${them} refused us: it and we do not both speak TLS`, sameTls]
    case 'CERTIFICATE_OUTDATED':
      return [`${them} refused us: our certificate is not valid at this time`, renewIt]
    case 'CERTIFICATE_UNKNOWN':
      return [`${them} refused us: its authority has not signed our certificate`, sameAuthority]
    case 'CERTIFICATE_OF_ANOTHER':
      return [`${them} refused us: our certificate is for another host`, nameHost]
    case 'REPLACED':
      return [`${them} refused us: it has our number for another directory`, learnsMembers]
    case 'NO_DISCOVERY':
      return [`${them} has a list of members, we use discovery`, sameForm]
    case 'TOO_MANY_CLIENTS':
      return [`${them} refused us: it has reached its limit of clients`, moreReplicas]
    case 'ENCRYPTION_FAILED':
      return [`${them} refused us: the connection could not be encrypted`, unchangedBytes]
    case 'OTHER_ENVIRONMENT':
      return [`${them} refused us: we run in another preview or environment`, ownEnsembles]
    case 'UNREACHABLE':
    case 'UNKNOWN_REASON':
      return [
        `${them} refused us for a reason that this version does not know`,
        'run the same version on all peers',
      ]
  }
}

function causeOf({ systemError }: RefusalFacts): string {
  return systemError === undefined ? '' : ` (${systemError})`
}

function unreachable({ systemError = 'no answer' }: RefusalFacts, them: string): [string, string] {
  const what = `${them} cannot be reached: ${systemError}`
  switch (systemError) {
    case 'ECONNREFUSED':
      return [
        `${what}, nothing listens there`,
        'it has crashed or stopped, or is still starting. If that lasts, restart or replace it, and check its address',
      ]
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return [`${what}, the name is not in DNS`, 'start this peer, or correct its address']
    default:
      return [what, 'check its address, the network and firewalls']
  }
}

function versionMismatch(
  { ourVersions, theirVersions }: RefusalFacts,
  subject: string,
): [string, string] {
  const theirs = theirVersions === null ? 'other versions' : range(theirVersions)
  const speaks = `speaks ${theirs} of the protocol, we speak ${range(ourVersions)}`
  return theirVersions !== null && theirVersions.max < ourVersions.min
    ? [`${subject} ${tooOld.fact}, which ${speaks}`, tooOld.remedy]
    : [`${subject} ${speaks}`, 'upgrade the older of the two']
}

function range({ min, max }: VersionRange): string {
  return min === max ? `version ${min}` : `versions ${min} to ${max}`
}

function wrongPeer({ answeredBy, takenFor }: RefusalFacts, them: string): [string, string] {
  return answeredBy === undefined
    ? [`${them} takes us for peer ${takenFor ?? 0}`, checkAddresses]
    : [`the address of ${them} is answered by peer ${answeredBy}`, checkAddresses]
}
