/** `health`, `status` and `doctor` on a port that needs a SASL password, which no four-letter word can carry. */
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { open } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const module = 'org.apache.zookeeper.server.auth.DigestLoginModule required'
const jaas = `Server { ${module} user_ops="b6f1d0c9a7e24f53"; };
Client { ${module} username="ops" password="b6f1d0c9a7e24f53"; };`

test('the commands fail for a second ensemble, and name no address of it', async () => {
  const folder = await folderWith({ jaas })
  const jaasFile = join(folder, 'jaas')
  const addresses = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  let isSplit = true
  const opening = addresses.map(async (address, at) => {
    const peer = await open({
      dir: join(folder, String(at)),
      thread: 'inline',
      secret: '9c1e7a52d04b6f38e5a1',
      ensemble: {
        discover: () => (isSplit ? [address] : addresses),
        volumes: true,
        voters: 1,
        address,
      },
      zookeeper: { port: 0, requireAuth: true, sasl: { jaasFile } },
      onWait: () => undefined,
    })
    onTestFinished(() => peer.close({ timeoutMs: 1 }))
    await peer.ready()
    return peer
  })
  const [peer] = await Promise.all(opening)
  const way = ['--to', `127.0.0.1:${peer!.status().zookeeper!.port!}`, '--jaas-file', jaasFile]
  expect(await run(['health', ...way])).toMatchObject({ code: 0, notes: '' })
  isSplit = false
  const met = [expect.objectContaining({ hasLeader: true })]
  await vi.waitFor(() => expect(peer!.status().otherEnsembles).toEqual(met), 60_000)

  for (const command of ['health', 'status', 'doctor']) {
    const { code, out } = await run([command, ...way])
    expect([code, out]).toEqual([
      1,
      expect.stringMatching(/second ensemble.* at a discovered address/),
    ])
  }
})

test('`sessions` says that four-letter words need a client certificate on a protected port', async () => {
  const folder = await folderWith({ jaas })
  const jaasFile = join(folder, 'jaas')
  await using peer = await open({
    id: 1,
    dir: join(folder, 'data'),
    thread: 'inline',
    ensemble: 'standalone',
    zookeeper: { port: 0, requireAuth: true, sasl: { jaasFile } },
  })
  await peer.ready()
  const to = `127.0.0.1:${peer.status().zookeeper!.port!}`

  const { code, notes } = await run(['sessions', '--to', to, '--jaas-file', jaasFile])
  expect([code, notes]).toEqual([0, expect.stringContaining('with --dir, or with --tls-cert')])
})

test('status says that it could not ask an older peer for a second ensemble', async () => {
  const answers: Record<string, string> = {
    srvr: 'Zookeeper version: 3.9.5-conclave\nZxid: 0x1\nMode: leader\n',
    ensm: 'ensm is not executed because the client has not authenticated.\n',
  }
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    socket.once('data', (word) => socket.end(answers[word.toString()] ?? ''))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const to = `127.0.0.1:${(server.address() as AddressInfo).port}`

  const { notes } = await run(['status', '--to', to, '--timeout', '2'])
  expect(notes).toMatch(/^warning: a second ensemble would go unnoticed: /m)
})
