/** Limits and order of unanswered requests, with a peer that only answers when the test says so. */
import {
  advanceZxid,
  defaultLimits,
  Replica,
  type Delivery,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import {
  defaultEndpointLimits,
  addWatchModes,
  opcodes,
  watcherTypes,
  writeAddWatchRequest,
  writeRemoveWatchesRequest,
  openEndpoint,
  wireErrors,
  type ClientEvent,
  type EndpointHost,
  type EndpointLimits,
  type HostedClient,
  type SessionAsker,
} from '@conclave/zookeeper'
import { expect, onTestFinished, test, vi } from 'vitest'
import { machineClock } from '@conclave/runtime'
import { WireClient } from './wire-client.ts'
import { get, patience, set, sync } from './wire-requests.ts'

type Asked = ClientEvent & { readonly type: 'request-received' | 'sync-requested' }

/** The part of a peer that an endpoint needs for writes. It stores them, and applies nothing. */
class SilentHost {
  readonly asked: Asked[] = []
  readonly #clients = new Map<SessionId, HostedClient>()
  #lastNumber = 0

  async listen(limits: Partial<EndpointLimits>): Promise<number> {
    const host: Partial<EndpointHost> = {
      limits: defaultLimits,
      clock: machineClock,
      access: { users: null, required: [], superDigest: null, superUsers: [] },
      replica: Replica.empty(),
      status: {
        isServing: true,
        isLeftBehind: false,
        mode: 'standalone',
        id: 1,
        epoch: 1,
        phase: 'broadcast',
      },
      fail: (error) => {
        throw error
      },
      nextCall: () => this.#next(),
      password: () => new Uint8Array(16),
      submit: (event) => {
        if (event.type === 'request-received' || event.type === 'sync-requested') {
          this.asked.push(event)
        }
      },
      requestSession: (_timeoutMs: number, _password: Uint8Array, asker: SessionAsker) => {
        const id = this.#next() as SessionId
        this.#clients.set(id, asker.onOpened(id))
      },
    }
    const endpoint = await openEndpoint(host as EndpointHost, {
      plain: { host: '127.0.0.1', port: 0, tls: null },
      secure: null,
      limits: { ...defaultEndpointLimits, ...limits },
      minSessionTimeoutMs: 1_000,
      maxSessionTimeoutMs: 60_000,
      words: [],
      leaderlessMs: 10_000,
      readOnlyMode: false,
      settings: {
        snapshotFolder: '',
        logFolder: '',
        tickTimeMs: 1,
        maxClientCnxns: 0,
        member: null,
      },
    })
    onTestFinished(() => endpoint.close())
    return endpoint.port ?? 0
  }

  /** Answers all requests so far. */
  answer(): void {
    for (const { session, call } of this.asked.splice(0)) {
      const failed = { type: 'failed', call, code: 'BUSY', outcome: 'not-applied' } as const
      this.#tell(session, { ...failed, detail: '' })
    }
  }

  /** Answers only the second request, with a failure. */
  failSecond(): void {
    this.asked.splice(0, 1)
    this.asked.splice(1)
    this.answer()
  }

  /** Refuses all writes so far, each with the next zxid, and answers the syncs after them. */
  answerSyncsLast(): void {
    const asked = this.asked.splice(0)
    let zxid = 7 as Zxid
    for (const { type, session, call } of asked) {
      if (type !== 'request-received') continue
      zxid = advanceZxid(zxid)
      const refusal = { code: 'NO_NODE', path: '/', operation: 0, limit: null } as const
      this.#tell(session, { type: 'refused', call, zxid, refusal, version: null })
    }
    for (const { type, session, call } of asked) {
      if (type === 'sync-requested') this.#tell(session, { type: 'synced', call, zxid })
    }
  }

  #tell(session: SessionId, item: Delivery): void {
    this.#clients.get(session)?.onDeliveries([item])
  }

  #next(): number {
    this.#lastNumber += 1
    return this.#lastNumber
  }
}

async function flooded(limits: Partial<EndpointLimits>, text: string) {
  const host = new SilentHost()
  const port = await host.listen(limits)
  const clients = await Promise.all([1, 2, 3].map(() => WireClient.open(port)))
  const replies = clients.flatMap(({ client }) =>
    client.inOnePiece(() => Array.from({ length: 100 }, () => set(client, '/a', text))),
  )
  return { host, replies }
}

test('at maxAllOutstanding, each connection has one request at a time, and all are answered', async () => {
  const { host, replies } = await flooded({ maxAllOutstanding: 50 }, 'x')
  // The first connection reaches the limit. Each of the others has one request.
  await vi.waitFor(() => expect(host.asked).toHaveLength(52), patience)
  let most = 0
  const answering = setInterval(() => {
    most = Math.max(most, host.asked.length)
    host.answer()
  }, 1)
  const answers = await Promise.all(replies)
  clearInterval(answering)

  expect(new Set(answers.map(({ error }) => error))).toEqual(new Set([wireErrors.operationTimeout]))
  expect(most).toBeLessThanOrEqual(52)
})

test('requests about watches hold no later write', async () => {
  const host = new SilentHost()
  const { client } = await WireClient.open(await host.listen({}))
  const path = '/a'
  const replies = client.inOnePiece(() => [
    set(client, path, 'x'),
    client.ask(opcodes.addWatch, (writer) =>
      writeAddWatchRequest(writer, { path, mode: addWatchModes.persistent }),
    ),
    client.ask(opcodes.removeWatches, (writer) =>
      writeRemoveWatchesRequest(writer, { path, watcherType: watcherTypes.any }),
    ),
    set(client, path, 'y'),
  ])
  for (const reply of replies) reply.catch(() => undefined)

  await vi.waitFor(() => expect(host.asked).toHaveLength(2), patience)
  expect(host.asked[1]).toMatchObject({
    readsBefore: [
      { path, adds: 'persistent' },
      { path, removes: 'any' },
    ],
  })
})

test('a long request counts once per KiB', async () => {
  const { host } = await flooded({ maxOutstanding: 50 }, 'x'.repeat(9_900))
  await vi.waitFor(() => expect(host.asked).toHaveLength(15), patience)
})

test('W5: replies have rising zxids even if a sync is answered after later writes', async () => {
  const host = new SilentHost()
  const { client } = await WireClient.open(await host.listen({}))
  const replies = client.inOnePiece(() => [
    set(client, '/a', ''),
    sync(client),
    sync(client),
    set(client, '/b', ''),
    set(client, '/c', ''),
  ])
  await vi.waitFor(() => expect(host.asked).toHaveLength(5), patience)
  host.answerSyncsLast()

  expect((await Promise.all(replies)).map(({ zxid }) => zxid)).toEqual([8, 8, 8, 9, 10])
})

test('writes are sent while reads before them wait; later ones wait for a read that sets a watch', async () => {
  const host = new SilentHost()
  const { client } = await WireClient.open(await host.listen({}))
  client.inOnePiece(() => {
    void set(client, '/a', '')
    void get(client, '/a')
    void get(client, '/b')
    void set(client, '/b', '')
    void get(client, '/a', true)
    void set(client, '/c', '')
  })
  await vi.waitFor(() => expect(host.asked).toHaveLength(2), patience)
  const reads = host.asked.map((event) => 'readsBefore' in event && event.readsBefore)
  expect(reads).toEqual([[], ['/a', '/b']])
})

test('a client whose write fails is disconnected if a later write may come before its reads', async () => {
  const host = new SilentHost()
  const { client } = await WireClient.open(await host.listen({}))
  client.inOnePiece(() => {
    void set(client, '/a', '')
    void get(client, '/a')
    void set(client, '/a', '')
    void set(client, '/a', '')
  })
  await vi.waitFor(() => expect(host.asked).toHaveLength(3), patience)
  host.failSecond()
  await client.closed
})
