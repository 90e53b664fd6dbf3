import { describe, expect, test } from 'vitest'
import type { Member } from '../../src/ensemble/configuration.ts'
import { failuresTolerated } from '../../src/ensemble/quorum.ts'
import {
  planMembers,
  type Condition,
  type Situation,
} from '../../src/formation/membership/policy.ts'

const address = { host: 'a', port: 1 }
const claimsOf = (id: number) => ({
  directoryId: `d${id}`,
  address,
  zone: undefined,
  isLeaving: false,
})
const gone = { silentMs: 15_000, syncedMs: null, isCaughtUp: false, reach: 'failed' } as const
const dead = { ...gone, silentMs: 1_000, reach: 'vacant' } as const
const leaves = (forMs = 0, isNearDeadline = false) => ({ leaving: { forMs, isNearDeadline } })

/** Plans for three voters, led by 1, and these observers. Returns the members in short, or `null`. */
function plan(
  observers: readonly number[],
  conditions: Readonly<Record<number, Partial<Condition>>>,
  more: Partial<Situation> = {},
): string | null {
  const member = (id: number): Member => ({
    id,
    role: id > 3 ? 'observer' : 'voter',
    address,
    directoryId: `d${id}`,
  })
  const next = planMembers({
    configuration: { ensembleId: 7, version: 4, members: [1, 2, 3, ...observers].map(member) },
    leader: 1,
    conditionOf: ({ id }) => ({
      silentMs: 0,
      syncedMs: 0,
      isCaughtUp: true,
      isHung: false,
      reach: 'answered',
      leaving: null,
      claims: undefined,
      ...conditions[id],
    }),
    applicants: [],
    hasSessions: () => false,
    voterCount: 3,
    shrink: true,
    successor: 'none',
    sinceSpreadMs: Infinity,
    replaceAfterMs: 15_000,
    maxId: 6,
    ...more,
  })
  const shown = next?.configuration.members.map(
    ({ id, role, hasLeft }) => `${id}${role === 'voter' ? 'v' : ''}${hasLeft ? ' left' : ''}`,
  )
  return shown?.join(', ') ?? null
}

describe('the policy', () => {
  test('changes nothing while all is well', () => {
    expect(plan([4], {})).toBeNull()
  })

  test('F4: gives a vote only to an observer that has caught up and stays', () => {
    expect(plan([4], { 3: gone, 4: { isCaughtUp: false } })).toBeNull()
    expect(plan([4, 5], { 3: gone, 4: leaves() })).toBe('1v, 2v, 5v')
  })

  test('F22: moves the vote of a stopping voter to an observer that is not stopping', () => {
    const stops = (id: number) => ({ claims: { ...claimsOf(id), isNearDeadline: true } })
    expect(plan([4, 5], { 3: stops(3), 4: stops(4) })).toBe('1v, 2v, 3, 4, 5v')
    expect(plan([4], { 3: stops(3), 4: stops(4) })).toBeNull()
    expect(plan([4], { 3: gone, 4: stops(4) })).toBeNull()
    // It is still better than nobody.
    expect(plan([4], { 1: leaves(), 2: leaves(), 3: leaves(), 4: stops(4) })).toContain('4v')
  })

  test('F4: keeps a voter that is gone if nobody can take its vote', () => {
    expect(plan([], { 3: gone })).toBeNull()
  })

  test('gives the only observer the vote of a silent voter, before that of one that leaves', () => {
    expect(plan([4], { 2: leaves(), 3: gone })).toBe('1v, 2v left, 4v')
  })

  test('lets a voter that leaves wait for an observer that is catching up, or asks to join', () => {
    const third = { 3: leaves() }

    expect(plan([4], { ...third, 4: { isCaughtUp: false } })).toBeNull()
    expect(plan([], third, { applicants: [claimsOf(9)] })).toBe('1v, 2v, 3v, 5')
    expect(plan([], third)).toBe('1v, 2v, 3v left')
  })

  test('waits for no observer that cannot be reached, or when the time of the leaver is nearly over', () => {
    expect(plan([4], { 3: leaves(), 4: { reach: 'failed' } })).toBe('1v, 2v, 3v left, 4')
    expect(plan([4], { 3: leaves(0, true), 4: { isCaughtUp: false } })).toBe('1v, 2v, 3v left, 4')
  })

  test('F10: shrinks after a moment, and keeps a silent voter as an observer', () => {
    const silent = { ...gone, silentMs: 5_000 }

    expect(plan([], { 2: leaves(1_000), 3: leaves(999) })).toBeNull()
    expect(plan([], { 2: leaves(1_000), 3: leaves(1_000) })).toBe('1v')
    expect(plan([], { 2: leaves(0, true), 3: silent })).toBe('1v, 3')
    expect(plan([], { 2: leaves(), 3: leaves() }, { shrink: false })).toBe('1v, 2v left, 3v left')
  })

  test('F11: lets the last voters go only if no successor is expected', () => {
    const all = { 1: leaves(), 2: leaves(), 3: leaves() }
    const pressed = { ...all, 1: leaves(0, true) }

    expect(plan([], all)).toBe('1v left, 2v left, 3v left')
    expect(plan([], all, { successor: 'unknown' })).toBeNull()
    expect(plan([], pressed, { successor: 'unknown' })).toBe('1v left, 2v left, 3v left')
    expect(plan([], pressed, { successor: 'coming' })).toBeNull()
  })

  test('F12: gives away the vote of a voter whose address is vacant, but keeps it as a member', () => {
    expect(plan([4], { 3: dead })).toBe('1v, 2v, 3, 4v')
    expect(plan([4], { 3: { ...dead, silentMs: 999 } })).toBeNull()
    expect(plan([4], { 3: { ...dead, reach: 'failed' } })).toBeNull()
  })

  test('adds voters two at a time', () => {
    expect(plan([4], {}, { voterCount: 5 })).toBeNull()
    expect(plan([4, 5, 6], {}, { voterCount: 7 })).toBe('1v, 2v, 3v, 4v, 5v, 6')
  })

  test('F1: gives out no number that has sessions, or that the same step takes back', () => {
    const more = { applicants: [claimsOf(8), claimsOf(9)], hasSessions: (id: number) => id === 6 }

    expect(plan([5], { 5: gone }, more)).toBe('1v, 2v, 3v, 4')
  })

  test('demotes a voter that is not synced first, and never the leader', () => {
    expect(plan([], { 3: { isCaughtUp: false } }, { voterCount: 1 })).toBe('1v, 2v, 3')
  })
})

describe('failures that are tolerated', () => {
  const voters = (...fields: readonly Partial<Member>[]): Member[] =>
    fields.map((one, index) => ({ id: index + 1, role: 'voter', ...one }))
  const tolerated = (members: readonly Member[], ...dead: readonly number[]): number =>
    failuresTolerated(
      members,
      new Set(members.map(({ id }) => id).filter((id) => !dead.includes(id))),
    )

  test('are those that leave a majority of the voters', () => {
    const five = voters({}, {}, {}, {}, {}, { role: 'observer' })

    expect([tolerated(five), tolerated(five, 1, 6), tolerated(five, 1, 2, 3)]).toEqual([2, 1, -1])
    expect([tolerated(voters({})), tolerated(voters({}, {}, {}, {}))]).toEqual([0, 1])
  })

  test('assume that the heaviest voters and the weakest groups fail', () => {
    const grouped = voters(...[1, 1, 1, 2, 2, 2, 3, 3, 3].map((group) => ({ group })))

    expect(tolerated(voters({ weight: 4 }, {}, {}, {}, {}))).toBe(0)
    expect([tolerated(grouped), tolerated(grouped, 1, 2)]).toEqual([3, 1])
  })
})
