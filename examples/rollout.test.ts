import assert from 'node:assert/strict'
import { test } from 'node:test'
import { join } from 'conclave'
import { ensemble } from 'conclave/testing'

test('a counter survives a deploy that replaces every replica', async (t) => {
  const group = await ensemble({ peers: 3, discovery: true })
  t.after(() => group.close())

  const counts: number[] = []
  for (const { id } of group.peers) {
    const peer = await group.replace(id) // closes it, and starts one with an empty disk
    const app = await join(peer, '/shop', { clock: group.clock })
    counts.push(await app.counter('deploys').add(1))
  }
  assert.deepEqual(counts, [1, 2, 3])

  const fourth = await group.add()
  assert.equal(fourth.role, 'observer')
  group.checkHistory()
})
