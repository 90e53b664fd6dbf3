/** The state that the application's thread reads: its cache, and requests to the peer's thread. */
import type { Stat } from '@conclave/core'
import { zeroZxid } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { SharedPeerState } from '../../src/thread/messages/shared-state.ts'
import type { WorkerRequest } from '../../src/thread/messages/messages.ts'
import { ThreadState, type StateSource } from '../../src/thread/app-side/thread-state.ts'
import { ManualClock } from '../manual-clock.ts'

/** Creates the state for a peer whose thread is this test. */
function stateElsewhere(changes: Partial<StateSource>, clock = new ManualClock()): ThreadState {
  const unasked = (): never => expect.unreachable()
  const source = { sharedState: new SharedPeerState(), see: () => zeroZxid }
  return new ThreadState(
    {
      ...source,
      ask: unasked,
      askNow: unasked,
      begin: unasked,
      follow: unasked,
      ...changes,
    },
    clock,
  )
}

test('W8: a watch that ends also frees its initial znodes on the peer', () => {
  let endCount = 0
  const state = stateElsewhere({
    follow: () => ({ continue: () => undefined, end: () => (endCount += 1) }),
  })

  state.beginning('initial', '/', 'subtree', []).later.end()

  expect(endCount).toBe(1)
})

test('C4: a cached read is sent to the peer if an earlier read is still unanswered', async () => {
  const asked: string[] = []
  const stat = { version: 1 } as Stat
  const state = stateElsewhere({
    ask: (request: WorkerRequest) => {
      if (request.type === 'read') asked.push(request.read.path)
      return Promise.resolve(stat)
    },
  })
  const exists = (path: string): unknown => state.answer({ type: 'exists', path }, [])
  await exists('/kept')
  expect(exists('/kept')).toEqual(stat)

  await Promise.all([exists('/other'), exists('/kept')])

  expect(asked).toEqual(['/kept', '/other', '/kept'])
  expect(exists('/kept')).toEqual(stat)
})

test('a turn that has lasted long sends a few cached reads to the peer, and the next turn none', async () => {
  const clock = new ManualClock()
  const znode = { data: new Uint8Array(1), stat: { version: 1 } as Stat }
  const state = stateElsewhere({ ask: () => Promise.resolve(znode) }, clock)
  await state.answer({ type: 'find', path: '/kept' }, [])
  const missesOf = (count: number): number =>
    Array.from({ length: count }, () => state.latest('/kept', [])).filter((hit) => !hit).length
  expect(missesOf(6_400)).toBe(0)

  clock.advance(10)

  expect(missesOf(6_400)).toBe(100)
  clock.turn()
  expect(missesOf(6_400)).toBe(0)
})
