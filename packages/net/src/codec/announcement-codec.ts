/** Reads and writes announcements. A later version may add fields at the end: this one ignores them. */
import { addressFields, maxZoneLength, type Announcement } from '@conclave/core/internal'
import { readAddress, readConfigurationOrNull, writeConfiguration } from '@conclave/runtime'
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
  const wishes = [one.leader, one.isStable, one.joins, one.isLeaving, one.mayBind]
  const bootstrap = [one.hasSeenData, one.founderCount, one.view]
  return Buffer.from(packr.pack([...identity, ...store, ...wishes, ...bootstrap]))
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
  }
}
