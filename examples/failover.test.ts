import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { join } from 'conclave'
import { ensemble } from 'conclave/testing'

test('when the leader crashes, another process leads', async (t) => {
  const group = await ensemble({ peers: 3, seed: 42 })
  t.after(() => group.close())
  const leaders: number[] = []
  for (const peer of group.peers) {
    const app = await join(peer, '/shop', { clock: group.clock })
    app.lead('poller', async ({ signal }) => {
      leaders.push(peer.id)
      await once(signal, 'abort')
    })
  }
  await group.until(() => leaders.length === 1)

  group.crash(leaders[0] ?? 0)
  await group.until(() => leaders.length === 2) // 10 s of virtual time, a few ms of real time
  assert.notEqual(leaders[1], leaders[0])
  group.checkHistory()
})
