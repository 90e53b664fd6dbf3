import type { Zxid } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { nextSteps, planOf, type OwnState } from '../../src/partitions/next-steps.ts'
import type { PartitionState } from '../../src/partitions/partition-znodes.ts'

/** Returns a state with these members, assigned partitions and owners. */
function stateOf(
  members: readonly string[],
  assigned: Readonly<Record<string, readonly string[]>>,
  owners: Readonly<Record<string, string>> = {},
): PartitionState {
  return {
    members: members.map((id) => ({
      id,
      session: id,
      weight: 1,
      joinedMs: 0,
      joinedAt: 0 as Zxid,
    })),
    assignment: new Map(Object.entries(assigned)),
    assignmentVersion: 0,
    owners: new Map(
      Object.entries(owners).map(([partition, owner]) => [partition, { owner, version: 3 }]),
    ),
  }
}

function ownState(id: string, changes: Partial<OwnState> = {}): OwnState {
  const nothing: ReadonlySet<string> = new Set()
  const partitions = new Set(['p', 'q'])
  return { id, partitions, running: nothing, backingOff: nothing, isLeaving: false, ...changes }
}

describe('nextSteps', () => {
  test('takes what is free, or belongs to a member that is gone, and waits for living owners', () => {
    const state = stateOf(['a', 'b'], { a: ['p', 'q'] }, { p: 'gone', q: 'b' })

    expect(nextSteps(state, ownState('a'))).toEqual({ stop: [], lost: [], free: [], take: ['p'] })
  })

  test('gives back a lost partition only after its function has ended', () => {
    const state = stateOf(['a', 'b'], { b: ['p'] }, { p: 'a' })

    const running = ownState('a', { running: new Set(['p']) })
    expect(nextSteps(state, running)).toEqual({ stop: ['p'], lost: [], free: [], take: [] })
    expect(nextSteps(state, ownState('a'))).toEqual({ stop: [], lost: [], free: ['p'], take: [] })
  })

  test('ends a function whose znode was deleted or replaced, before it takes the partition again', () => {
    const state = stateOf(['a', 'b'], { a: ['p', 'q'] }, { q: 'b' })

    const running = ownState('a', { running: new Set(['p', 'q']) })
    expect(nextSteps(state, running)).toEqual({ stop: [], lost: ['p', 'q'], free: [], take: [] })
  })

  test('leaves alone what it does not know, and what backs off', () => {
    const state = stateOf(['a'], { a: ['new', 'p', 'q'] }, { q: 'a' })

    const backingOff = ownState('a', { backingOff: new Set(['q']) })
    expect(nextSteps(state, backingOff)).toEqual({ stop: [], lost: [], free: ['q'], take: ['p'] })
  })
})

describe('planOf', () => {
  test('the oldest member assigns its own partitions', () => {
    const plan = planOf(stateOf(['a', 'b'], { a: ['p', 'old'] }), ownState('a'))

    expect(plan).toMatchObject({ rank: 0, isUrgent: true })
    expect([...(plan?.assignment ?? [])]).toEqual([
      ['a', ['p']],
      ['b', ['q']],
    ])
  })

  test('a younger member only assigns what the oldest one has assigned', () => {
    const settled = stateOf(['a', 'b'], { a: ['old'], b: ['p'] })
    const lost = stateOf(['a', 'b'], { gone: ['old'], b: ['p'] })

    expect(planOf(settled, ownState('b'))).toBeUndefined()
    expect(planOf(lost, ownState('b'))).toMatchObject({ rank: 1, isUrgent: true })
  })
})
