/** ZooKeeper clients on the port of a peer: handshakes, sessions and limits. */
import {
  opcodes,
  passwordBytes,
  readGetDataResponse,
  readStat,
  wireErrors,
  writeMultiReadRequest,
  xids,
} from '@conclave/zookeeper'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WireClient, type Reply } from './wire-client.ts'
import { create, exists, get, patience, served, set, word } from './wire-requests.ts'

describe('the pings of earlier releases', () => {
  test.each([
    ['0.10.0', xids.pendingPing],
    ['0.11.0', xids.spreadPing],
  ])('a client of %s is refused, and the peer reports the upgrade step', async (_, xid) => {
    const reports: unknown[] = []
    const note = (message: unknown): void => void reports.push(message)
    subscribe('conclave:peer', note)
    onTestFinished(() => void unsubscribe('conclave:peer', note))
    const { client } = await WireClient.open((await served()).port)
    void client.ask(opcodes.ping, (writer) => writer.string('/a'), xid)
    await client.closed

    const reason: unknown = expect.stringContaining(
      'before 0.13.0; upgrade it to 0.13.0 (commit 820ccabc) first',
    )
    const report = { type: 'client-refused', id: 1, address: '127.0.0.1', reason }
    await vi.waitFor(() => expect(reports).toContainEqual(report), patience)
  })
})

describe('the handshake', () => {
  test('the response has the form of the request, with a password of 16 bytes', async () => {
    const { port } = await served()
    const [first, second] = await Promise.all([WireClient.reach(port), WireClient.reach(port)])

    const modern = await first.greetRaw({ readOnly: true })
    const old = await second.greetRaw({ readOnly: undefined })

    expect([modern.length, old.length]).toEqual([37, 36])
    expect(modern.readInt32BE(16)).toBe(passwordBytes)
    expect(modern[36]).toBe(0)
  })

  test('the timeout is granted within its limits', async () => {
    const { port } = await served()
    const granted = async (timeoutMs: number): Promise<number> =>
      (await WireClient.open(port, { timeoutMs })).response.timeoutMs

    expect(await Promise.all([1, 1_000, 600_000].map(granted))).toEqual([300, 1_000, 60_000])
  })

  test('requests sent during the handshake are answered after it', async () => {
    const { port } = await served()
    const client = await WireClient.reach(port)
    const greeted = client.greet()
    const replies = [create(client, '/a'), get(client, '/a'), client.ping()]
    await greeted

    expect((await Promise.all(replies)).map(({ error }) => error)).toEqual([0, 0, 0])
  })

  test('a client that has seen a later state than the peer is disconnected without a response', async () => {
    const { port } = await served()
    const client = await WireClient.reach(port)
    await Promise.race([client.greetRaw({ lastZxidSeen: Number.MAX_SAFE_INTEGER }), client.closed])

    expect(client.log).toEqual(['closed'])
  })

  test('a first frame that is too long closes the connection', async () => {
    const { port } = await served()
    const client = await WireClient.reach(port)
    client.sendBytes(Uint8Array.of(0, 0x10, 0, 0, 1))
    await client.closed

    expect(client.log).toEqual(['closed'])
  })
})

describe('a session', () => {
  test('a session resumes with its password on a new connection, which replaces the old one', async () => {
    const { port } = await served()
    const { client, response } = await WireClient.open(port)
    await create(client, '/e', { flags: 1 })

    const again = await WireClient.open(port, {
      sessionId: response.sessionId,
      password: response.password!,
      readOnly: false,
    })

    expect(again.response).toEqual(response)
    await client.closed
    const stat = readStat((await exists(again.client, '/e')).body)
    expect(stat.ephemeralOwner).toBe(response.sessionId)
  })

  test('an unknown session or a wrong password is refused with zeros', async () => {
    const { port } = await served()
    const { response } = await WireClient.open(port)
    const wrong = { sessionId: response.sessionId, password: new Uint8Array(16), readOnly: false }
    for (const greeting of [wrong, { ...wrong, sessionId: 0x0100123456789abcn }]) {
      const client = await WireClient.reach(port)
      const payload = await client.greetRaw(greeting)
      await client.closed

      expect(payload.toString('hex')).toBe('00'.repeat(16) + '00000010' + '00'.repeat(17))
    }
  })

  test('a session that this peer may not know yet is not reported as expired', async () => {
    const { peer, port } = await served()
    const client = await WireClient.reach(port)
    let isAnswered = false
    const sessionId = peer.status().epoch * 2 ** 32 + 10_000
    void client.greetRaw({ sessionId, readOnly: false }).then(() => (isAnswered = true))
    await client.closed

    expect(isAnswered).toBe(false)
  })

  test('closeSession is answered, deletes the ephemerals and closes the connection', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/e', { flags: 1 })
    const session = await peer.session()
    const { error, body } = await client.ask(opcodes.closeSession)
    await client.closed

    expect([error, body.remaining, client.log.at(-1)]).toEqual([0, 0, 'closed'])
    expect(await session.exists('/e')).toBeUndefined()
  })

  test('S4: a session survives its connection, and expires when its client is silent', async () => {
    const { peer, port } = await served()
    const session = await peer.session()
    const { client, response } = await WireClient.open(port, { timeoutMs: 600, readOnly: false })
    const { client: other } = await WireClient.open(port, { timeoutMs: 600, readOnly: false })
    await create(client, '/gone', { flags: 1 })
    await create(other, '/kept', { flags: 1 })
    client.destroy()
    expect(await session.exists('/gone')).toBeDefined()

    await vi.waitFor(async () => {
      void other.ping()
      expect(await session.exists('/gone')).toBeUndefined()
    }, patience)
    expect(await session.exists('/kept')).toBeDefined()
    const late = await WireClient.reach(port)
    const { sessionId, password } = response
    const refusal = await late.greet({ sessionId, password: password!, readOnly: false })
    expect(refusal).toMatchObject({ sessionId: 0, timeoutMs: 0 })
  })
})

describe('the port', () => {
  test('port 0 picks a free port, which the status shows', async () => {
    const { peer } = await served({ port: 0 })
    const port = peer.status().zookeeper?.port ?? 0
    const { client } = await WireClient.open(port)

    expect((await create(client, '/a')).error).toBe(0)
  })

  test('the host :: serves clients over IPv4, and over IPv6 if this machine has it', async () => {
    const { port } = await served({ host: '::', requireAuth: false })
    const hasIPv6 = Object.values(networkInterfaces()).some((all) =>
      all?.some(({ address }) => address === '::1'),
    )

    for (const host of hasIPv6 ? ['127.0.0.1', '::1'] : ['127.0.0.1']) {
      const socket = connect(port, host)
      await once(socket, 'connect')
      socket.destroy()
    }
  })

  test('maxClientCnxns limits the connections from one address', async () => {
    const { port } = await served({ maxClientCnxns: 2 })
    const first = await WireClient.open(port)
    await WireClient.open(port)
    const third = await WireClient.reach(port)
    void third.greetRaw()
    await third.closed
    first.client.destroy()

    await vi.waitFor(async () => {
      const client = await WireClient.reach(port)
      const greeted = await Promise.race([client.greet(), client.closed])
      expect(greeted).toMatchObject({ timeoutMs: 10_000 })
    }, patience)
  })

  test('clients that exceed maxClientCnxns are reported once, with their address', async () => {
    const reports: unknown[] = []
    const note = (message: unknown): void => {
      if ((message as { readonly type: string }).type === 'client-refused') reports.push(message)
    }
    subscribe('conclave:peer', note)
    onTestFinished(() => void unsubscribe('conclave:peer', note))
    const { port } = await served({ maxClientCnxns: 1 })
    await WireClient.open(port)
    const refused = await Promise.all([1, 2, 3].map(() => WireClient.reach(port)))
    await Promise.all(refused.map((client) => client.closed))

    const reason =
      'refused a client: 127.0.0.1 has reached the limit of connections from one address, 1 (maxClientCnxns); close some, or raise it'
    const report = { type: 'client-refused', id: 1, address: '127.0.0.1', reason }
    await vi.waitFor(() => expect(reports).toEqual([report]), patience)
  })

  test('maxConnectionsPerSecond limits new connections', async () => {
    const { peer, port } = await served({ maxConnectionsPerSecond: 5, fourLetterWords: ['*'] })
    const clients = await Promise.all(Array.from({ length: 20 }, () => WireClient.reach(port)))
    const greeted = clients.map((client) => Promise.race([client.greet(), client.closed]))
    const served5 = (await Promise.all(greeted)).filter((response) => response !== undefined)

    expect(served5.length).toBeGreaterThanOrEqual(5)
    expect(served5.length).toBeLessThan(15)
    await vi.waitFor(async () => expect(await word(port, 'ruok')).toBe('imok'), patience)
    expect(peer.status().ready).toBe(true)
  })

  test('a client that does not read its replies is not read, and loses no request', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a', { data: new Uint8Array(100_000).fill(7) })
    client.pause()
    const replies = Array.from({ length: 400 }, () => get(client, '/a'))
    const { client: other } = await WireClient.open(port)
    for (let round = 0; round < 20; round += 1) await set(other, '/a', 'short')
    client.resume()

    const lengths = (await Promise.all(replies)).map(
      ({ body }) => readGetDataResponse(body).data!.length,
    )
    // The first reads were answered at once, the last ones only after the client read again.
    expect(lengths[0]).toBe(100_000)
    expect(lengths.at(-1)).toBe(5)
    expect(client.log.slice(1)).toEqual(client.log.slice(1).sort((a, b) => Number(a) - Number(b)))
  })

  test('reads that waited for a write are not answered while the client does not read', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a', { data: new Uint8Array(100_000).fill(7) })
    client.pause()
    // In one piece, so that all requests arrive before the first write is answered.
    const replies = client.inOnePiece(() => [
      set(client, '/b', 'none'),
      ...Array.from({ length: 400 }, () => get(client, '/a')),
      set(client, '/a', 'shorter'),
      get(client, '/a'),
    ])
    const { client: other } = await WireClient.open(port)
    for (let round = 0; round < 20; round += 1) await set(other, '/a', 'short')
    client.resume()

    const answers = (await Promise.all(replies)).filter(({ body }) => body.remaining > 70)
    const lengths = answers.map(({ body }) => readGetDataResponse(body).data!.length)
    // All reads before the second write see the data before it. The last one sees the present state.
    expect(new Set(lengths.slice(0, -1))).toEqual(new Set([100_000]))
    expect(lengths.at(-1)).toBe(5)
    expect(client.log.slice(1)).toEqual(
      client.log.slice(1).sort((a, b) => parseInt(a) - parseInt(b)),
    )
  })

  test('a client with 60 MB of reads between writes keeps its connection', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/large', { data: new Uint8Array(600_000) })
    await create(client, '/small')
    const replies = client.inOnePiece(() =>
      Array.from({ length: 100 }, () => [set(client, '/small', ''), get(client, '/large')]).flat(),
    )

    expect((await Promise.all(replies)).filter(({ error }) => error !== 0)).toEqual([])
  })

  test('a multiRead whose answer would be too long is refused', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a', { data: new Uint8Array(1_000_000) })
    const part = { opcode: opcodes.getData, request: { path: '/a', watch: false } } as const
    const read = (count: number): Promise<Reply> =>
      client.ask(opcodes.multiRead, (writer) => {
        writeMultiReadRequest(writer, new Array<typeof part>(count).fill(part))
      })

    expect((await read(3)).body.remaining).toBeGreaterThan(3_000_000)
    expect((await read(20_000)).error).toBe(wireErrors.badArguments)
    expect(peer.status().ready).toBe(true)
  })

  test('slow reads of one connection let other work continue', async () => {
    const { peer, port } = await served()
    const session = await peer.session()
    await session.create('/a')
    for (const part of ['/a/b', '/a/c', '/a/d', '/a/e', '/a/f']) {
      const txn = session.txn().create(part)
      for (let child = 0; child < 4_000; child += 1) txn.create(`${part}/${String(child)}`)
      await txn.commit()
    }
    const { client } = await WireClient.open(port)
    const count = (): Promise<Reply> =>
      client.ask(opcodes.getAllChildrenNumber, (writer) => writer.string('/a'))
    let turns = 0
    const turning = setInterval(() => (turns += 1), 1)
    const counts = await Promise.all(
      client.inOnePiece(() => [exists(client, '/a'), ...Array.from({ length: 2_000 }, count)]),
    )
    clearInterval(turning)

    expect(counts.at(-1)?.body.int()).toBe(20_005)
    expect(turns).toBeGreaterThan(10)
  })

  test('closing the peer disconnects the clients and frees the port', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    await peer.close()
    await client.closed

    await expect(WireClient.reach(port)).rejects.toThrow('ECONNREFUSED')
  })
})
