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
  isPressed: true,
}

test('an announcement is read as it was written', () => {
  expect(decodeAnnouncement(encodeAnnouncement(full))).toEqual(full)
})

test('the announcement of an older version is read without the fields that it lacks', () => {
  const older = encodeAnnouncement({ ...full, sightings: undefined })

  expect(decodeAnnouncement(older)).toEqual({
    ...full,
    ...{ name: undefined, sightings: undefined, reached: undefined, isPressed: undefined },
  })
})

test('an announcement with too many sightings is refused', () => {
  const bytes = encodeAnnouncement({
    ...full,
    sightings: Array.from({ length: 65 }, () => sighting),
  })

  expect(() => decodeAnnouncement(bytes)).toThrow('sightings of an announcement is a list of 65')
})
