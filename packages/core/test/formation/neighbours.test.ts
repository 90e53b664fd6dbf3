import { expect, test } from 'vitest'
import { Configurations } from '../../src/ensemble/configurations.ts'
import { Neighbours } from '../../src/formation/discovery/neighbours.ts'
import { silentAnnouncement } from '../../src/formation/recovery/manual.ts'
import { DiscoveredPeers } from '../../src/formation/discovery/discovered-peers.ts'
import type { ProbeResult } from '../../src/step/announcement.ts'
import { StepOutput } from '../../src/step/step-output.ts'

const address = { host: 'a', port: 1 }
const member = { id: 2, role: 'observer', address, directoryId: 'theirs' } as const
const announcement = { ...silentAnnouncement('theirs'), address, boot: 5 }
const refused = { failure: 'nothing listens', isRefused: false, isVacant: true }

/** Returns what a leader knows of the member, which it has heard since 1,000 ms, after a probe at `askedMs`. */
function reachAfter(result: ProbeResult, askedMs: number): string {
  const output = new StepOutput()
  const discovered = new DiscoveredPeers(output, 'ours')
  discovered.probe(address, askedMs, 0)
  discovered.onProbed(address, result)
  discovered.hear(announcement, undefined, 1_000)
  const members = {
    members: [member],
    configuration: null,
    configurations: new Configurations([], null),
  }
  const state = { id: 1, ensembleId: 7, nowMs: 1_000, output, isLinked: () => false, ...members }
  return new Neighbours(state, discovered).reachOf(member)
}

test('F11: a probe from before a replica has started says nothing against it', () => {
  const ofEarlierStart = { announcement: { ...announcement, boot: 4 }, ownAddress: undefined }

  expect([reachAfter(refused, 999), reachAfter(ofEarlierStart, 999)]).toEqual([
    'pending',
    'pending',
  ])
})

test('F12: a refused connection or another directory is evidence, and a timeout is not', () => {
  const other = { announcement: silentAnnouncement('other'), ownAddress: undefined }
  const results = [refused, other, { ...refused, isVacant: false }, { ...other, announcement }]

  expect(results.map((one) => reachAfter(one, 1_001))).toEqual([
    'vacant',
    'vacant',
    'failed',
    'answered',
  ])
})
