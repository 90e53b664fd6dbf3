/** `--timeout` ends each command whose servers fall silent, and none whose servers answer. */
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { open } from 'conclave'
import { Lock } from 'conclave/recipes'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'
import { folderWith } from './temporary-folder.ts'

const shared = sharedPeer()

beforeAll(async () => {
  await shared().session.create('/silent/child', '', { parents: true })
  await new Lock(shared().session, '/silent/held').acquire()
})

/** Returns the address of a proxy to the peer. From the first request that `silences`, it passes nothing on. */
async function proxyUntil(silences: (request: Buffer) => boolean): Promise<string> {
  const [host = '', port] = shared().to.split(':')
  const sockets: Socket[] = []
  let isSilent = false
  const server = createServer((client) => {
    const peer = connect(Number(port), host)
    for (const socket of [client, peer]) sockets.push(socket.on('error', () => undefined))
    peer.pipe(client)
    client.on('data', (bytes: Buffer) => {
      isSilent ||= silences(bytes)
      if (!isSilent) peer.write(bytes)
    })
  })
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${String((server.address() as AddressInfo).port)}`
}

test('commands that read or wait for long end when the server falls silent', async () => {
  const lines = [
    'dump /silent',
    'locks /silent',
    'watch /silent',
    'lock /silent/held -- true',
    'lock /silent/held --wait 0 -- true',
    'lead /silent/leader -- true',
    'once /silent/once -- true',
    'shell',
  ]
  const results = await Promise.all(
    lines.map(async (line) => {
      const to = await proxyUntil((request) => request.includes('/silent'))
      const args = ['--to', to, '--timeout', '0.5', ...line.split(' ')]
      const { code, notes } = await run(args, { input: 'dump /silent\n' })
      return [line, code, notes]
    }),
  )

  // The end of the session, after 10 s, would have another message.
  const timedOut = expect.stringMatching(/no answer|timeoutMs of 500/) as string
  expect(results).toEqual(lines.map((line) => [line, 3, timedOut]))
})

test('create --ephemeral fails when the server falls silent afterwards', async () => {
  const state = { isCreated: false }
  const to = await proxyUntil(() => state.isCreated)
  const args = ['create', '/held', '--ephemeral', '--to', to, '--timeout', '0.5']
  const { code } = await run(args, { onOutput: () => (state.isCreated = true) })

  // 4 if a slow machine misses the timeout of the create itself.
  expect([3, 4]).toContain(code)
})

test('a lock that is not released in time leaves the exit code of the program', async () => {
  const folder = await folderWith({})
  const to = await proxyUntil(() => existsSync(join(folder, 'ran')))
  await writeFile(join(folder, 'job.sh'), `: > ${folder}/ran; exit 7`)
  const args = ['lock', '/released', '--to', to, '--timeout', '2', '--', 'sh', `${folder}/job.sh`]

  expect((await run(args)).code).toBe(7)
})

test('a backup of a peer that has never had a quorum ends, and says what to do', async () => {
  const folder = await folderWith({})
  const servers = [1, 2, 3].map(() => createServer((socket) => socket.destroy()))
  await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')))
  onTestFinished(() => servers.forEach((server) => server.close()))
  const ensemble = servers.map((server, index) => {
    return { id: index + 1, host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  })
  await once(servers[0]!.close(), 'close')
  const dir = join(folder, 'data')
  const peer = await open({ id: 1, dir, ensemble, thread: 'inline' })
  onTestFinished(() => peer.close({ timeoutMs: 1 }).catch(() => undefined))
  const { code, notes } = await run([
    'backup',
    join(folder, 'file'),
    '--dir',
    dir,
    '--timeout',
    '0.1',
  ])

  expect([code, notes]).toEqual([3, expect.stringContaining('stop it and repeat this command')])
})
