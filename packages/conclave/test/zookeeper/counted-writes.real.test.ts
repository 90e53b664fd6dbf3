/** A socket file with clients that count their writes: see connect.ts of @conclave/zookeeper. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenOptions, Peer } from 'conclave'
import {
  createFlags,
  opcodes,
  readCreateResponse,
  wireErrors,
  writeCreateRequest,
  writeWatchedPathRequest,
  type ConnectResponse,
  type JuteWriter,
} from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { WireClient, type Greeting, type Reply } from './wire-client.ts'
import { get, open31 } from './wire-requests.ts'

const counting = { protocolVersion: 1, readOnly: false }
const badArguments = wireErrors.badArguments

async function openIn(dir: string, options: Partial<OpenOptions> = {}): Promise<Peer> {
  const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', ...options })
  await peer.ready({ timeoutMs: 60_000 })
  return peer
}

/** Connects, and resumes a session if one is given. */
async function clientOf(
  dir: string,
  session: Pick<ConnectResponse, 'sessionId'> & Greeting = { sessionId: 0 },
): Promise<{ readonly client: WireClient; readonly response: ConnectResponse }> {
  const path = readFileSync(join(dir, 'clients.address'), 'utf8').trimEnd()
  const { sessionId, password = new Uint8Array(16) } = session
  return WireClient.open(path, { ...counting, sessionId, password })
}

function resumed({ sessionId, password }: ConnectResponse): Greeting & { sessionId: number } {
  return { sessionId: Number(sessionId), password: password ?? new Uint8Array(0) }
}

/** Creates a sequential znode, as the write with this number. */
function create(client: WireClient, number: number, dataBytes = 1): Promise<Reply> {
  const { persistentSequential: flags } = createFlags
  const request = { path: '/a-', data: new Uint8Array(dataBytes), acl: open31, flags }
  return client.ask(opcodes.create, (writer) => writeCreateRequest(writer, request), number)
}

/** Reads a znode with an xid that no write has. */
function read(client: WireClient, path: string, xid: number): Promise<Reply> {
  const write = (writer: JuteWriter): void =>
    writeWatchedPathRequest(writer, { path, watch: false })
  return client.ask(opcodes.getData, write, xid)
}

const pathIn = ({ body }: Reply): string | null => readCreateResponse(body)

test('R4: the answer to a write is repeated on the next connection, and by the next peer', async () => {
  const dir = await temporaryFolder()
  const peer = await openIn(dir)
  const first = await clientOf(dir)
  const one = await create(first.client, 1)
  const second = await clientOf(dir, resumed(first.response))
  const again = await create(second.client, 1)
  const two = await create(second.client, 2)
  await peer.close()
  await openIn(dir)
  const third = await clientOf(dir, resumed(first.response))
  const late = await Promise.all([1, 2, 3].map((number) => create(third.client, number)))

  const known = [first, second, third].map(({ response }) => response.lastRequestId)
  expect(known).toEqual([0, 1, 2])
  const paths = [one, again, two, ...late].map(pathIn)
  const [a, b, c] = ['/a-0000000000', '/a-0000000001', '/a-0000000002']
  expect(paths).toEqual([a, a, b, a, b, c])
  expect(late.slice(0, 2).map(({ zxid }) => zxid)).toEqual([one.zxid, two.zxid])
})

test('reads between repeated writes are answered, too', async () => {
  const dir = await temporaryFolder()
  await openIn(dir)
  const former = await clientOf(dir)
  for (const number of [1, 2]) await create(former.client, number)
  const { client } = await clientOf(dir, resumed(former.response))
  const replies = client.inOnePiece(() => [
    create(client, 1),
    read(client, '/a-0000000000', 101),
    create(client, 2),
    read(client, '/a-0000000001', 102),
    create(client, 3),
    read(client, '/a-0000000002', 103),
  ])

  expect((await Promise.all(replies)).map(({ error }) => error)).toEqual([0, 0, 0, 0, 0, 0])
})

test('R2: after a refusal by the peer itself, the connection ends and the client counts again', async () => {
  const dir = await temporaryFolder()
  await openIn(dir, { limits: { maxTxnBytes: 1_000 } })
  const { client, response } = await clientOf(dir)
  const refused = create(client, 1, 2_000)
  let isAnswered = false
  void create(client, 2).then(() => (isAnswered = true))
  await client.closed
  const next = await clientOf(dir, resumed(response))

  expect((await refused).error).toBe(badArguments)
  expect(client.log).toEqual([`1 ${String(badArguments)}`, 'closed'])
  expect(next.response.lastRequestId).toBe(0)
  expect(pathIn(await create(next.client, 1))).toBe('/a-0000000000')
  expect(isAnswered).toBe(false)
})

test('C1: an answer that the peer does not know is lost, and the connection continues', async () => {
  const dir = await temporaryFolder()
  await openIn(dir)
  const path = readFileSync(join(dir, 'clients.address'), 'utf8').trimEnd()
  const former = await WireClient.open(path)
  await create(former.client, 7)
  const { client, response } = await clientOf(dir, resumed(former.response))

  expect(response.lastRequestId).toBe(1)
  expect((await create(client, 1)).error).toBe(wireErrors.connectionLoss)
  expect(pathIn(await create(client, 2))).toBe('/a-0000000001')
})

test('a client that does not read its answers does not delay the end of the peer', async () => {
  const dir = await temporaryFolder()
  // A peer waits for twice this time at most, which is longer than this test may take.
  const peer = await openIn(dir, { timing: { silentPeerMs: 20_000 } })
  const { client } = await clientOf(dir)
  await create(client, 1, 500_000)
  client.pause()
  // The reads wait for the write. After it, there is capacity for the answers of some of them.
  client.inOnePiece(() => {
    void create(client, 2)
    for (let count = 0; count < 200; count += 1) void get(client, '/a-0000000000')
  })
  const other = await clientOf(dir)
  for (let number = 1; number <= 3; number += 1) await create(other.client, number)

  await expect(peer.close()).resolves.toBeUndefined()
})
