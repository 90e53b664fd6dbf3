import { describe, expect, test } from 'vitest'
import { sentenceOf, sentenceText, type LeaderTerm, type SentenceStatus } from '../src/sentence.ts'

type Place = readonly [weight?: number, group?: number]

const even = (count: number): readonly Place[] => Array.from({ length: count }, () => [])

function say(places: readonly Place[], status: Partial<SentenceStatus>, term?: LeaderTerm): string {
  const members = places.map(([weight, group], at) => {
    const nowhere = { host: undefined, port: undefined, clientAddress: undefined }
    return { id: at + 1, role: 'voter' as const, weight, group, ...nowhere }
  })
  const facts = { id: 1, leader: 2, ready: true, silentVoters: [], members, ...status }
  return sentenceText(sentenceOf(facts, term), () => '14:02')
}

describe('the sentence on the state', () => {
  test('names the leader of a peer that is not ready', () => {
    expect(say(even(3), { ready: false, silentVoters: [3] })).toBe(
      'This replica is not ready: 2 of 3 voters, peer 2 leads',
    )
  })

  test('names the leader and how many voters may fail', () => {
    const term = { leader: 2, epoch: 7, sinceMs: 1, isExact: true }

    expect(say(even(3), {}, term)).toBe(
      '3 of 3 voters, peer 2 leads since 14:02, one may fail without an outage',
    )
    expect(say(even(3), {}, { ...term, isExact: false })).toContain('since 14:02 or earlier')
    expect(say(even(3), {}, { ...term, leader: 3 })).toBe(
      '3 of 3 voters, peer 2 leads, one may fail without an outage',
    )
    expect(say(even(4), {})).toContain('one may fail')
    expect(say(even(5), {})).toContain('two may fail')
    expect(say(even(1), { leader: 1 })).toBe(
      '1 of 1 voter, peer 1 leads, none may fail without an outage',
    )
  })

  test('names a silent voter, and what may still fail', () => {
    expect(say(even(3), { silentVoters: [3] })).toBe(
      '2 of 3 voters: peer 3 does not answer, peer 2 leads, no other may fail',
    )
    expect(say(even(5), { silentVoters: [3] })).toContain('one more may fail')
  })

  test('names the missing voters without a quorum', () => {
    const looking = { ready: false, leader: undefined }

    expect(say(even(3), { ...looking, silentVoters: [2, 3] })).toBe(
      'No quorum: peers 2 and 3 do not answer. Writes wait until one of them is back',
    )
    expect(say(even(2), { ...looking, silentVoters: [2] })).toContain('until it is back')
    expect(say(even(5), { ...looking, silentVoters: [2, 3, 4, 5] })).toContain(
      'two of them are back',
    )
    expect(say(even(3), { ...looking, silentVoters: [2] })).toBe(
      'No leader yet: 2 of 3 voters elect one, without peer 2',
    )
  })

  test('counts weights and groups', () => {
    expect(say([[3], [1], [1]], {})).toContain('none may fail')
    const groups: readonly Place[] = [1, 1, 1, 2, 2, 2, 3, 3, 3].map((group) => [1, group])
    expect(say(groups, {})).toContain('three may fail')
    expect(say([[3], [1], [1]], { ready: false, silentVoters: [1] })).toContain('until it is back')
  })
})
