import assert from 'node:assert/strict'
import { test } from 'node:test'
import { join } from 'conclave'
import { ensemble } from 'conclave/testing'

test('one of two replicas continues alone', async (t) => {
  const group = await ensemble({ peers: 2, bucket: true })
  t.after(() => group.close())
  const app = await join(group.peer(2), '/shop', { clock: group.clock })
  await app.counter('orders').add(1)

  group.crash(1)
  await group.until(() => group.leader) // 1.3 s of virtual time
  assert.equal(await app.counter('orders').add(1), 2)
  group.checkHistory()
})
