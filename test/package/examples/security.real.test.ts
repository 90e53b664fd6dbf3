/** The examples of docs/zookeeper/sasl-and-acls.md. */
import { connect, open } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { authority as ca, certificate } from '../../../packages/conclave/test/certificates.ts'
import { temporaryFolder } from '../../../packages/conclave/test/workspace.ts'

const [shopPassword, opsPassword] = ['one password', 'another one']

test('an operator can see the lock of a service, but cannot delete it', async () => {
  const dir = await temporaryFolder()
  const options = { id: 1, dir, ensemble: 'standalone', thread: 'inline' } as const
  const { host, port, cert, key } = { host: '127.0.0.1', port: 0, ...certificate('server') }

  const peer = await open({
    ...options,
    zookeeper: {
      secure: { host, port, cert, key }, // TLS, such as at 0.0.0.0:2281
      requireAuth: true,
      sasl: { users: { shop: shopPassword, ops: opsPassword } },
    },
  })
  onTestFinished(() => peer.close({ timeoutMs: 1 }))
  const servers = `zk://${host}:${String(peer.status().zookeeper?.securePort)}`
  const app = await join(servers, '/shop', {
    tls: { ca },
    sasl: { username: 'shop', password: shopPassword },
    acl: [
      { scheme: 'sasl', id: 'shop', permissions: 'all' },
      { scheme: 'sasl', id: 'ops', permissions: 'r' },
    ],
  })
  onTestFinished(() => app.close())

  const sasl = { username: 'ops', password: opsPassword }
  await using operator = await connect(servers, { tls: { ca }, sasl })
  await app.lock('invoice', async (held) => {
    const { proof } = held
    // A guard logs the lock, which gives it a znode.
    await (await app.session()).txn().guard(held).commit()
    await operator.get(proof.path)
    await expect(operator.delete(proof.path)).rejects.toMatchObject({ code: 'NO_AUTH' })
  })
})

test('a service that embeds its peer keeps its identity and its ACL in its next session', async () => {
  await using group = await ensemble()
  const peer = group.peer(1)

  const app = await join(peer, '/shop', {
    auth: [{ scheme: 'digest', proof: `shop:${shopPassword}` }],
    acl: [{ scheme: 'auth', id: '', permissions: 'all' }],
  })
  await app.counter('orders').add(1)
  await group.expireSession(await app.session())

  const other = await peer.session()
  await app.lock('invoice', async ({ proof }) => {
    await group.advance(1_200)
    await expect(other.delete(proof.path)).rejects.toMatchObject({ code: 'NO_AUTH' })
  })
  await app.close()
})
