/** Processes of the same machine reach a peer by its directory, without a port. */
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { once } from 'node:events'
import { cp, mkdtemp } from 'node:fs/promises'
import { request } from 'node:http'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { connect, type OpenOptions, type Peer, type Session } from 'conclave'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { clientsSocket, connectToFile, SocketFile } from '../../src/platform/socket-file.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

/** Clients also wait for this long while their peer closes and opens again. */
const call = { timeoutMs: 25_000 }

async function openIn(dir: string, changes: Partial<OpenOptions> = {}): Promise<Peer> {
  const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', ...changes })
  await peer.ready(call)
  return peer
}

async function connectTo(servers: string): Promise<Session> {
  const session = await connect(servers, { ...call, sessionTimeoutMs: 20_000 })
  onTestFinished(() => session.close({ timeoutMs: 100 }).catch(() => undefined))
  return session
}

/** Leaves a socket file whose socket no process listens on, as `kill -9` does. Returns the path of the socket. */
async function leaveSocket(path: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(join(folder, 'new'), resolve))
  renameSync(join(folder, 'new'), join(folder, 'socket'))
  await new Promise((resolve) => server.close(resolve))
  writeFileSync(path, join(folder, 'socket'))
  return join(folder, 'socket')
}

/** Waits for so many turns of the event loop. */
async function passTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) {
    await new Promise((resolve) => setImmediate(resolve))
  }
}

/** Blocks the event loop until the peer of this directory has closed its connections, but not for ever. */
function blockWhileServed(dir: string): void {
  const untilMs = performance.now() + 10_000
  while (existsSync(join(dir, 'admin.address')) && performance.now() < untilMs);
}

function socketOf(dir: string, name: string): string {
  return readFileSync(join(dir, name), 'utf8').trimEnd()
}

function getAdmin(dir: string, path: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { socketPath: socketOf(dir, 'admin.address'), path, agent: false }
    request(options, (response) => resolve(response.resume().statusCode))
      .once('error', reject)
      .end()
  })
}

describe('the socket files of a peer', () => {
  test('a session reaches a peer without a port', async () => {
    const dir = await temporaryFolder()
    const peer = await openIn(dir)
    const own = await peer.session()
    const session = await connectTo(`unix:${dir}`)
    await session.create('/a', 'x')

    expect(await own.get('/a')).toMatchObject({ stat: { version: 0 } })
    expect(peer.status()).toMatchObject({ socketFailure: undefined, zookeeper: undefined })
  })

  test('the path can be relative, and a root for the session can follow', async () => {
    const dir = await temporaryFolder()
    const own = await (await openIn(dir)).session()
    await own.create('/app')
    const session = await connectTo(`unix:${relative('.', dir)}:/app`)
    await session.create('/a')

    expect(await own.children('/app')).toEqual(['a'])
  })

  test('only their owner can use them, and they are deleted with the peer', async () => {
    const dir = await temporaryFolder()
    const peer = await openIn(dir)
    const names = ['clients.address', 'admin.address']
    const files = names.flatMap((name) => [join(dir, name), socketOf(dir, name)])
    const modes = files.map((file) => lstatSync(file).mode & 0o777)
    await peer.close()

    expect(modes).toEqual([0o600, 0o600, 0o600, 0o600])
    expect(files.filter((file) => existsSync(file))).toEqual([])
  })

  test('the server for tools answers as httpHandler does', async () => {
    const dir = await temporaryFolder()
    await openIn(dir)

    const answers = ['/livez', '/v1/status', '/nothing'].map((path) => getAdmin(dir, path))
    expect(await Promise.all(answers)).toEqual([200, 200, 404])
  })

  test('an HTTP request fails if no peer runs', async () => {
    const createConnection = () => connectToFile(join(tmpdir(), 'conclave-none', 'admin.address'))
    const answered = once(request({ createConnection }).end(), 'response')

    await expect(answered).rejects.toThrow('no peer is running here')
  })

  test('files that a killed process has left are replaced', async () => {
    const dir = await temporaryFolder()
    await openIn(dir).then((peer) => peer.close())
    const left = await leaveSocket(join(dir, 'clients.address'))
    await openIn(dir)
    const session = await connectTo(`unix:${dir}`)

    expect(await session.children('/')).toEqual(['zookeeper'])
    expect(existsSync(left)).toBe(false)
  })

  test('a copy of the directory does not take the peer away from others', async () => {
    const dir = await temporaryFolder()
    await openIn(dir)
    const session = await connectTo(`unix:${dir}`)
    await session.create('/mine')
    const copy = join(await temporaryFolder(), 'copy')
    await cp(dir, copy, { recursive: true })
    rmSync(join(copy, 'lock/holder'))
    await openIn(copy)

    expect(await (await connectTo(`unix:${dir}`)).children('/')).toEqual(['mine', 'zookeeper'])
    expect(socketOf(copy, 'clients.address')).not.toBe(socketOf(dir, 'clients.address'))
  })

  test('a directory can have a longer path than a socket', async () => {
    const dir = join(await temporaryFolder(), 'long'.repeat(30), 'é'.repeat(100))
    const peer = await openIn(dir)
    const session = await connectTo(`unix:${dir}`)

    expect(await session.children('/')).toEqual(['zookeeper'])
    expect(peer.status().socketFailure).toBeUndefined()
    await peer.close()
    expect(existsSync(join(dir, 'clients.address'))).toBe(false)
  })

  test('the peer opens without them if they are impossible, and says why', async () => {
    const dir = await temporaryFolder()
    await openIn(dir).then((peer) => peer.close())
    mkdirSync(join(dir, 'clients.address'))
    const peer = await openIn(dir)

    expect(peer.status().socketFailure).toMatch(/clients\.address/)
    expect(await getAdmin(dir, '/livez')).toBe(200)
  })

  test('local clients do not share the limit of one address', async () => {
    const dir = await temporaryFolder()
    await openIn(dir, { zookeeper: { port: 0, maxClientCnxns: 1 } })
    const sessions = await Promise.all([1, 2, 3].map(() => connectTo(`unix:${dir}`)))

    expect(new Set(sessions.map(({ id }) => id)).size).toBe(3)
  })
})

describe('a session of a socket file', () => {
  test('continues when the peer is opened again', async () => {
    const dir = await temporaryFolder()
    const peer = await openIn(dir)
    const session = await connectTo(`unix:${dir}`)
    await session.create('/mine', '', { mode: 'ephemeral' })
    const { id } = session
    await peer.close()
    const reading = session.children('/')
    await openIn(dir)

    expect(await reading).toEqual(['mine', 'zookeeper'])
    expect(session.id).toBe(id)
  })

  test('a client that connects while the peer closes loses no write', async () => {
    const dir = await temporaryFolder()
    const peer = await openIn(dir, { thread: 'inline' })
    const writes = Array.from({ length: 40 }, async (_, index) => {
      await passTurns(index)
      const session = await connectTo(`unix:${dir}`)
      return session.create(`/${String(index)}`)
    })
    await passTurns(20)
    await peer.close()
    await openIn(dir, { thread: 'inline' })

    expect(await Promise.all(writes)).toHaveLength(40)
  })

  test('loses no write if its application is blocked while the peer closes', async () => {
    const dir = await temporaryFolder()
    const peer = await openIn(dir, { thread: 'worker' })
    const session = await connectTo(`unix:${dir}`)
    const closing = peer.close()
    // Until the peer's thread is told.
    await passTurns(4)
    blockWhileServed(dir)
    const write = session.create('/a')
    await closing
    await openIn(dir)

    expect(await write).toMatchObject({ path: '/a' })
  })

  test('waits for a peer, and says where there is none', async () => {
    const dir = await temporaryFolder()
    await leaveSocket(join(dir, 'clients.address'))
    const missing = connect(`unix:${dir}/missing`, { timeoutMs: 50 })
    const stale = connect(`unix:${dir}`, { timeoutMs: 50 })

    await expect(missing).rejects.toThrow(`${dir}/missing: no peer is running here`)
    await expect(stale).rejects.toThrow(`${dir}: no peer is running here`)
  })

  test('uses no socket of another user', async () => {
    const dir = await temporaryFolder()
    const other = await temporaryFolder()
    await openIn(dir)
    writeFileSync(join(other, 'clients.address'), join(dir, 'conclave.json'))
    const wrong = connect(`unix:${other}`, { timeoutMs: 50 })
    await expect(wrong).rejects.toThrow(/clients\.address names no socket of its owner/)

    vi.spyOn(process, 'getuid').mockReturnValue(4_711)
    onTestFinished(() => void vi.restoreAllMocks())
    const foreign = connect(`unix:${dir}`, { timeoutMs: 50 })
    await expect(foreign).rejects.toThrow(/belongs to user \d+, not to 4711; connect as that user/)
  })

  test('refuses TLS', async () => {
    await expect(connect('unix:/data/peer-1', { tls: true })).rejects.toThrow(/option tls/)
  })
})

test('a peer in a thread answers while its application blocks', async () => {
  const dir = await temporaryFolder()
  await openIn(dir, { thread: 'worker' })
  const ask = `require('node:net').connect(process.argv[1]).end('srvr').pipe(process.stdout)`

  const answer = execFileSync(process.execPath, ['-e', ask, socketOf(dir, 'clients.address')], {
    encoding: 'utf8',
    timeout: 10_000,
  })

  expect(answer).toMatch(/^Mode: standalone$/m)
})

test("a connection to a socket file does not keep Node's loader from following links", async () => {
  const dir = realpathSync(await temporaryFolder())
  await openIn(join(dir, 'peer'), { thread: 'inline' })
  for (const name of ['early.cjs', 'late.cjs']) writeFileSync(join(dir, name), '')
  symlinkSync(join(dir, 'late.cjs'), join(dir, 'link.cjs'))
  const { resolve } = createRequire(join(dir, 'service.cjs'))
  // The loader remembers the folders now, and does not look at them again.
  resolve('./early.cjs')
  connectToFile(join(dir, 'peer', clientsSocket)).destroy()

  expect(resolve('./link.cjs')).toBe(join(dir, 'late.cjs'))
})

test('a socket avoids a long temporary folder, and returns after a cleaner has removed it', async () => {
  const folder = join(await temporaryFolder(), 'x'.repeat(90))
  mkdirSync(folder, { recursive: true })
  const path = join(folder, clientsSocket)
  const file = new SocketFile(
    createServer((socket) => socket.end()),
    path,
  )
  vi.stubEnv('TMPDIR', folder)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => {
    file.close()
    vi.useRealTimers()
    vi.unstubAllEnvs()
  })
  await file.open()
  const first = readFileSync(path, 'utf8').trim()
  rmSync(dirname(first), { recursive: true })
  vi.advanceTimersByTime(10_000)
  await vi.waitFor(() => expect(readFileSync(path, 'utf8').trim()).not.toBe(first), 60_000)

  expect(first).not.toContain(folder)
  await expect(once(connectToFile(path).resume(), 'end')).resolves.toEqual([])
})
