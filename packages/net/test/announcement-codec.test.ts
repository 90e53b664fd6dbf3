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
    ...{ holdMs: 62_000, hasAgreed: true, isDamaged: false, isSuperseded: true },
    ...{
      heardEpoch: 2 ** 21 - 1,
      clockEpoch: 52_000,
      dataView: 2 ** 48,
      leftMs: 0,
      isEmpty: false,
    },
  },
}

test('an announcement is read as it was written', () => {
  expect(decodeAnnouncement(encodeAnnouncement(full))).toEqual(full)
})

test.each([null, 0, 30_000])('the hold is read as it was written, with %s ms left', (leftMs) => {
  const one = { ...full, healing: { ...full.healing!, leftMs, isEmpty: true } }

  expect(decodeAnnouncement(encodeAnnouncement(one))).toEqual(one)
})

test('an announcement has the bytes that 0.13.0 reads', () => {
  const bytes = Buffer.from(encodeAnnouncement({ ...full, boot: 1 }))

  expect(bytes.toString('base64')).toBe(
    '3AAZ2SBhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYgEAwADAAMDCwgAAAMIAwsLCAACkc2hvcJGT2SBhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYqM6OjHNG1iRy0MwAAAAAAAAw5oAzfIww8LDzgAf///NyyDLQvAAAAAAAAAAwg==',
  )
})

test('an announcement with too many sightings is refused', () => {
  const bytes = encodeAnnouncement({
    ...full,
    sightings: Array.from({ length: 65 }, () => sighting),
  })

  expect(() => decodeAnnouncement(bytes)).toThrow('sightings of an announcement is a list of 65')
})

test.each([full.healing, undefined])(
  'the state of the log is read as it was written',
  (healing) => {
    const one = {
      ...full,
      healing,
      isDiskHung: true,
      isDamaged: false,
      jointVoters: [[1, 2, 255], [2]],
      hasArchive: true,
      ownership: { leaseMs: 17_500, sessionMs: 10_000, hasLostClaim: true },
    }

    expect(decodeAnnouncement(encodeAnnouncement(one))).toEqual(one)
  },
)

test.each([2 ** 28, Infinity])('a memory size of %d is read as it was written', (bytes) => {
  const ownership = { leaseMs: 17_500, sessionMs: 10_000, hasLostClaim: false }
  const unmeasured = { ...full, hasArchive: true, ownership }
  const memorySize = { limitBytes: bytes, capacityBytes: bytes / 4 }
  const sizeIn = (one: Announcement): unknown =>
    decodeAnnouncement(encodeAnnouncement(one)).memorySize

  expect([sizeIn({ ...unmeasured, memorySize }), sizeIn(unmeasured)]).toEqual([
    memorySize,
    undefined,
  ])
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
