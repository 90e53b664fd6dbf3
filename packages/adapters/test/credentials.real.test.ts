/** Credentials and ACLs in the option `join` of an adapter. */
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'
import { startApp } from '../src/support/hosted-app.ts'

const acl = [{ permissions: 'all', scheme: 'auth', id: '' }]

test('an adapter authenticates the sessions of a peer, and chained creates keep the ACL', async () => {
  const peer = await openPeer({
    id: 1,
    dir: await temporaryFolder(),
    ensemble: 'standalone',
    thread: 'inline',
  })
  const auth = [{ scheme: 'digest', proof: 'shop:secret' }]
  const hosted = await startApp({ path: '/shop', source: peer, join: { auth, acl } })
  onTestFinished(() => hosted.close())
  const session = await hosted.app.session()
  const anyone = [{ permissions: 'r', scheme: 'world', id: 'anyone' }]
  await session
    .txn()
    .check('/', 0)
    .create('/a')
    .create('/b', '', { acl: anyone })
    .create('/c')
    .commit()
  const other = await peer.session()

  await other.get('/b')
  for (const path of ['/a', '/c'])
    await expect(other.get(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
  const sasl = { username: 'ann', password: 'f00dfeed' }
  await expect(join(peer, '/shop', { sasl })).rejects.toThrow('needs the address of servers')
})
