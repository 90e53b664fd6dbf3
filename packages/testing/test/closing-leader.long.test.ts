/** The pause of writes when a leader closes, in virtual time: only messages and syncs may cause it, no timeout. */
import type { Session } from 'conclave'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

test('when a leader closes, a write of another peer waits for less than 10 ms', async () => {
  await using group = await ensemble({ peers: 3, seed: 1 })
  const leader = await group.until(() => group.leader)
  const others = group.peers.filter((peer) => peer !== leader)
  const sessions = await Promise.all(others.map((peer) => peer.session()))
  await sessions[0]?.create('/written')
  let isWriting = true
  let longestMs = 0
  const write = async (session: Session): Promise<void> => {
    while (isWriting) {
      const sentMs = group.nowMs
      await session.set('/written', 'x')
      longestMs = Math.max(longestMs, group.nowMs - sentMs)
    }
  }
  const writers = sessions.map(write)
  await leader.close()
  await group.advance(100)
  isWriting = false
  await Promise.all(writers)
  expect(longestMs).toBeLessThan(10)
  expect(group.leader?.id).not.toBe(leader.id)
})
