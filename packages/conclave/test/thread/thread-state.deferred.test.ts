/** The state that the application's thread reads: its cache, and requests to the peer's thread. */
import type { Stat } from '@conclave/core'
import { zeroZxid } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { SharedPeerState } from '../../src/thread/messages/shared-state.ts'
import type { WorkerRequest } from '../../src/thread/messages/messages.ts'
import { ThreadState, type StateSource } from '../../src/thread/app-side/thread-state.ts'

/** Creates the state for a peer whose thread is this test. */
function stateElsewhere(changes: Partial<StateSource>): ThreadState {
  const unasked = (): never => expect.unreachable()
  const source = { sharedState: new SharedPeerState(), see: () => zeroZxid }
  return new ThreadState({
    ...source,
    ask: unasked,
    askNow: unasked,
    begin: unasked,
    follow: unasked,
    ...changes,
  })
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
