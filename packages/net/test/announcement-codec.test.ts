import { silentAnnouncement, type Announcement } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { decodeAnnouncement, encodeAnnouncement } from '../src/codec/announcement-codec.ts'

const directoryId = 'ab'.repeat(16)
const sighting = { directoryId, address: { host: '::1', port: 7000 } }
const full: Announcement = {
  ...silentAnnouncement(directoryId),
  name: 'shop',
  sightings: [sighting],
  reached: [2 ** 52],
  isNearDeadline: true,
  healing: {
    ...{ view: 2 ** 48, holdMs: 62_000, hasAgreed: true, isDamaged: false, isSuperseded: true },
    ...{ heardEpoch: 2 ** 21 - 1, clockEpoch: 52_000 },
  },
}

test('an announcement is read as it was written', () => {
  expect(decodeAnnouncement(encodeAnnouncement(full))).toEqual(full)
})

test.each([null, 0, 30_000])('the hold is read as it was written, with %s ms left', (leftMs) => {
  const one = { ...full, healing: { ...full.healing!, dataView: 2 ** 48, leftMs, isEmpty: true } }

  expect(decodeAnnouncement(encodeAnnouncement(one))).toEqual(one)
})

test('the announcement of an older version is read without the fields that it lacks', () => {
  const older = encodeAnnouncement({ ...full, sightings: undefined })

  expect(decodeAnnouncement(older)).toEqual({
    ...full,
    ...{ name: undefined, sightings: undefined, reached: undefined, isNearDeadline: undefined },
    healing: undefined,
  })
})

test('the claims of a peer without volumes follow all that an older version reads', () => {
  const older = encodeAnnouncement({ ...full, healing: undefined })
  // The first bytes are the length of the list.
  const [fields, olderFields] = [encodeAnnouncement(full).subarray(3), older.subarray(3)]

  expect(fields.subarray(0, olderFields.length)).toEqual(olderFields)
  expect(decodeAnnouncement(older)).toEqual({ ...full, healing: undefined })
})

test('an announcement with too many sightings is refused', () => {
  const bytes = encodeAnnouncement({
    ...full,
    sightings: Array.from({ length: 65 }, () => sighting),
  })

  expect(() => decodeAnnouncement(bytes)).toThrow('sightings of an announcement is a list of 65')
})

test.each([full.healing, undefined])(
  'the state of the log follows all that 0.5.0 reads',
  (healing) => {
    const older = { ...full, healing }
    const one = {
      ...older,
      isDiskHung: true,
      isDamaged: false,
      jointVoters: [[1, 2, 255], [2]],
      hasArchive: true,
      ownership: { leaseMs: 17_500, sessionMs: 10_000, hasLostClaim: true },
    }
    const olderFields = encodeAnnouncement(older).subarray(3)

    expect(encodeAnnouncement(one).subarray(3, 3 + olderFields.length)).toEqual(olderFields)
    expect(decodeAnnouncement(encodeAnnouncement(one))).toEqual(one)
  },
)

test.each([2 ** 28, Infinity])('a memory size of %d follows all that 0.9.0 reads', (bytes) => {
  const ownership = { leaseMs: 17_500, sessionMs: 10_000, hasLostClaim: false }
  const older = { ...full, hasArchive: true, ownership }
  const memorySize = { limitBytes: bytes, capacityBytes: bytes / 4 }
  const [encoded, olderFields] = [{ ...older, memorySize }, older].map(encodeAnnouncement)

  expect(encoded!.subarray(3, olderFields!.length)).toEqual(olderFields!.subarray(3))
  expect(decodeAnnouncement(encoded!).memorySize).toEqual(memorySize)
  expect(decodeAnnouncement(olderFields!).memorySize).toBeUndefined()
})

const vote = { headId: '1f3a@9c2e', from: 3, upTo: 4, directoryId: full.directoryId }

test.each([
  { isHeadFailing: true, wantedVote: vote },
  { relayed: { vote, epoch: 7, last: full.last } },
  { wantedClaim: { ensembleId: 9, origin: '9c2e', service: 5, generation: 1, sessionMs: 0 } },
  { relayedClaim: { ensembleId: 9, epoch: 107 } },
])('what a relay fetches survives the round trip: %j', (fields) => {
  const ownership = { leaseMs: 0, sessionMs: 10_000, hasLostClaim: false, ...fields }
  const one = { ...full, hasArchive: true, ownership }

  expect(decodeAnnouncement(encodeAnnouncement(one)).ownership).toEqual(ownership)
})
