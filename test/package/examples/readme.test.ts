/** The fragments of the README. readme.long.test.ts runs its first program. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'

test('an app on embedded peers watches and creates a znode after a peer has crashed', async () => {
  const group = await ensemble({ peers: 3, seed: 42 }) // from 'conclave/testing'
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  group.crash(2) // the other two keep the quorum
  onTestFinished(() => group.close())

  const session = await app.session()
  await session.create('/workers')
  const changes = session.watch('/workers', { depth: 'children' })
  await session.create('/workers/a', 'idle', { mode: 'ephemeral' }) // ends with the session
  const { value } = await changes.next() // { type: 'created', path: '/workers/a', … }

  expect(value).toMatchObject({ type: 'created', path: '/workers/a' })
})
