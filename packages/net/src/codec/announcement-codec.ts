/**
 * Encodes and decodes *announcements*, in which peers describe themselves to each other during discovery. Trailing
 * fields from later versions are ignored.
 *
 * An announcement is a MessagePack array; the type `Announcement` documents its fields. Trailing groups of fields are
 * omitted if they have their defaults.
 */
import {
  addressFields,
  maxNameLength,
  maxPeerId,
  maxSightings,
  maxZoneLength,
  type Announcement,
  type CastingVote,
  type HealingClaims,
  type Ownership,
  type Sighting,
} from '@conclave/core/internal'
import {
  readAddress,
  readConfigurationOrNull,
  writeConfiguration,
  type Tuple,
} from '@conclave/runtime'
import { Packr } from 'msgpackr/index-no-eval'
import { maxFrameElements } from '../limits.ts'
import { readTokens, wire, wireTuple } from './token-reader.ts'

const packr = new Packr({ useRecords: false, structuredClone: false, moreTypes: false })

export function encodeAnnouncement(one: Announcement): Uint8Array {
  const identity = [
    one.directoryId,
    one.boot,
    one.id,
    ...addressFields(one.address),
    one.zone ?? null,
  ]
  const configuration = one.configuration && writeConfiguration(one.configuration, wire)
  const store = [one.ensembleId, configuration, one.isDurable, one.hasData, one.epoch, one.last]
  const intent = [one.leader, one.isStable, one.joins, one.isLeaving, one.mayBind]
  const bootstrap = [one.hasSeenData, one.founderCount, one.view]
  const sighted = one.sightings.map((it) => [it.directoryId, ...addressFields(it.address)])
  const findings = [one.name ?? null, sighted, one.reached, one.isNearDeadline]
  const fields = [...identity, ...store, ...intent, ...bootstrap, ...findings]
  return Buffer.from(packr.pack([...fields, ...optionalFields(one)]))
}

function optionalFields({
  healing,
  isDiskHung = false,
  isDamaged = false,
  jointVoters = [],
  hasArchive = false,
  ownership,
  memorySize,
}: Announcement): unknown[] {
  const recovery = healing === undefined ? null : healingFields(healing)
  const logState = [isDiskHung, isDamaged, jointVoters]
  const owned = ownership ? [ownershipFields(ownership), ...memoryFields(memorySize)] : []
  if (hasArchive) return [recovery, ...logState, true, ...owned]
  if (isDiskHung || isDamaged || jointVoters.length > 0) return [recovery, ...logState]
  return recovery === null ? [] : [recovery]
}

function ownershipFields(one: Ownership): unknown[] {
  const { isHeadFailing = false, wantedVote, relayed, wantedClaim, relayedClaim } = one
  // The last one is unused, and keeps the positions of the later fields.
  const fields = [one.leaseMs, one.sessionMs, one.hasLostClaim, false]
  const hasClaim = wantedClaim !== undefined || relayedClaim !== undefined
  if (wantedVote === undefined && relayed === undefined && !hasClaim)
    return isHeadFailing ? [...fields, true] : fields
  const ofRelay = relayed ? [voteFields(relayed.vote), relayed.epoch, relayed.last] : null
  const ofVote = [isHeadFailing, wantedVote ? voteFields(wantedVote) : null, ofRelay]
  return [...fields, ...ofVote, ...(hasClaim ? claimFields(one) : [])]
}

function claimFields({ wantedClaim: wanted, relayedClaim: given }: Ownership): unknown[] {
  return [
    wanted
      ? [wanted.ensembleId, wanted.origin, wanted.service, wanted.generation, wanted.sessionMs]
      : null,
    given ? [given.ensembleId, given.epoch] : null,
  ]
}

/** Writes `null` for a size without a limit. */
function memoryFields(size: Announcement['memorySize']): unknown[] {
  if (size === undefined) return []
  return [size.limitBytes, size.capacityBytes].map((bytes) =>
    bytes > Number.MAX_SAFE_INTEGER ? null : Math.floor(bytes),
  )
}

function voteFields({ headId, from, upTo, directoryId }: CastingVote): unknown[] {
  return [headId, from, upTo, directoryId]
}

/** Returns the fields with which peers agree on the automatic recovery ("healing") of a lost ensemble. */
function healingFields(one: HealingClaims): unknown[] {
  // The first field is unused, and only keeps the others in their places.
  const hold = [0, one.holdMs, one.hasAgreed]
  const store = [one.isDamaged, one.isSuperseded, one.heardEpoch, one.clockEpoch]
  return [...hold, ...store, one.dataView, one.leftMs ?? -1, one.isEmpty]
}

/** Throws `ProtocolError`. */
export function decodeAnnouncement(body: Uint8Array): Announcement {
  const tuple = wireTuple(readTokens(body, maxFrameElements), 'an announcement')
  return {
    directoryId: tuple.directoryId('directoryId'),
    boot: tuple.count('boot'),
    id: tuple.peer('id'),
    address: readAddress(tuple) ?? undefined,
    zone: tuple.stringOrNull('zone', maxZoneLength) ?? undefined,
    ensembleId: tuple.count('ensembleId'),
    configuration: readConfigurationOrNull(tuple.tupleOrNull('configuration')),
    isDurable: tuple.boolean('isDurable'),
    hasData: tuple.boolean('hasData'),
    epoch: tuple.epoch('epoch'),
    last: tuple.zxid('last'),
    leader: tuple.peer('leader'),
    isStable: tuple.boolean('isStable'),
    joins: tuple.count('joins'),
    isLeaving: tuple.boolean('isLeaving'),
    mayBind: tuple.boolean('mayBind'),
    hasSeenData: tuple.boolean('hasSeenData'),
    founderCount: tuple.peer('founderCount'),
    view: tuple.count('view'),
    name: tuple.stringOrNull('name', maxNameLength) ?? undefined,
    sightings: tuple.each('sightings', (list) => readSighting(list.tuple('one')), maxSightings),
    reached: tuple.each('reached', (list) => list.count('a boot'), maxPeerId),
    isNearDeadline: tuple.boolean('isNearDeadline'),
    healing: readHealing(tuple.more ? tuple.tupleOrNull('healing') : null),
    ...(tuple.more ? readLogState(tuple) : {}),
    ...(tuple.more ? { hasArchive: tuple.boolean('hasArchive') } : {}),
    ...(tuple.more ? { ownership: readOwnership(tuple.tupleOrNull('ownership')) } : {}),
    ...(tuple.more ? { memorySize: readMemorySize(tuple) } : {}),
  }
}

function readMemorySize(tuple: Tuple): Announcement['memorySize'] {
  return {
    limitBytes: tuple.countOrNull('limitBytes') ?? Infinity,
    capacityBytes: tuple.countOrNull('capacityBytes') ?? Infinity,
  }
}

function readOwnership(tuple: Tuple | null): Announcement['ownership'] {
  if (tuple === null) return undefined
  const lease = { leaseMs: tuple.count('leaseMs'), sessionMs: tuple.count('sessionMs') }
  const hasLostClaim = tuple.boolean('hasLostClaim')
  tuple.boolean('isByHead')
  return {
    ...lease,
    hasLostClaim,
    ...(tuple.more && tuple.boolean('isHeadFailing') && { isHeadFailing: true }),
    ...(tuple.more && readRelayFields(tuple)),
    ...(tuple.more && readClaimFields(tuple)),
  }
}

function readRelayFields(tuple: Tuple): Pick<Ownership, 'wantedVote' | 'relayed'> {
  const wanted = tuple.tupleOrNull('wantedVote')
  const wantedVote = wanted && readVote(wanted)
  const given = tuple.tupleOrNull('relayed')
  const relayed = given && {
    vote: readVote(given.tuple('vote')),
    epoch: given.epoch('epoch'),
    last: given.zxid('last'),
  }
  return { ...(wantedVote && { wantedVote }), ...(relayed && { relayed }) }
}

function readClaimFields(tuple: Tuple): Pick<Ownership, 'wantedClaim' | 'relayedClaim'> {
  const wanted = tuple.tupleOrNull('wantedClaim')
  const wantedClaim = wanted && {
    ensembleId: wanted.count('ensembleId'),
    origin: wanted.string('origin', maxNameLength),
    service: wanted.count('service'),
    generation: wanted.count('generation'),
    sessionMs: wanted.count('sessionMs'),
  }
  const given = tuple.tupleOrNull('relayedClaim')
  const relayedClaim = given && {
    ensembleId: given.count('ensembleId'),
    epoch: given.epoch('epoch'),
  }
  return { ...(wantedClaim && { wantedClaim }), ...(relayedClaim && { relayedClaim }) }
}

function readVote(tuple: Tuple): CastingVote {
  return {
    headId: tuple.string('headId', maxNameLength),
    from: tuple.count('from'),
    upTo: tuple.count('upTo'),
    directoryId: tuple.directoryId('directoryId'),
  }
}

function readLogState(
  tuple: Tuple,
): Pick<Announcement, 'isDiskHung' | 'isDamaged' | 'jointVoters'> {
  const readVoters = (sets: Tuple): number[] =>
    sets.each('voters', (ids) => ids.peer('a voter'), maxPeerId)
  return {
    isDiskHung: tuple.boolean('isDiskHung'),
    isDamaged: tuple.boolean('isDamaged'),
    jointVoters: tuple.each('jointVoters', readVoters, 2),
  }
}

function readHealing(tuple: Tuple | null): HealingClaims | undefined {
  if (tuple === null) return undefined
  tuple.count('unused')
  return {
    holdMs: tuple.count('holdMs'),
    hasAgreed: tuple.boolean('hasAgreed'),
    isDamaged: tuple.boolean('isDamaged'),
    isSuperseded: tuple.boolean('isSuperseded'),
    heardEpoch: tuple.epoch('heardEpoch'),
    clockEpoch: tuple.epoch('clockEpoch'),
    dataView: tuple.count('dataView'),
    leftMs: readLeftMs(tuple),
    isEmpty: tuple.boolean('isEmpty'),
  }
}

function readLeftMs(tuple: Tuple): number | null {
  const leftMs = tuple.integer('leftMs', -1, Number.MAX_SAFE_INTEGER)
  return leftMs < 0 ? null : leftMs
}

function readSighting(tuple: Tuple): Sighting {
  const directoryId = tuple.directoryId('directoryId')
  const address = readAddress(tuple)
  if (address === null) throw wire.errorOf('a sighting has no address')
  return { directoryId, address }
}
