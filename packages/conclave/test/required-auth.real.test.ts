/** A port that admits only authenticated clients, frame by frame. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { connect as connectTls } from 'node:tls'
import {
  defaultEndpointLimits,
  opcodes,
  readSaslToken,
  readWhoAmIResponse,
  SaslLogin,
  wireErrors,
  writeAuthRequest,
  writeSaslToken,
  xids,
} from '@conclave/zookeeper'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { authority, certificate } from './certificates.ts'
import { ensembleOptions, openPeer } from './workspace.ts'
import { WireClient, type Reply } from './zookeeper/wire-client.ts'
import {
  bytes,
  create,
  exists,
  get,
  patience,
  remove,
  servedInline as served,
  word,
} from './zookeeper/wire-requests.ts'

const sasl = { users: { ann: 'her password', bob: 'his password' } }
const guarded = { sasl, requireAuth: true, fourLetterWords: ['*'] }
const turnedAway = wireErrors.sessionClosedRequireSaslAuth

function step(client: WireClient, token: Uint8Array): Promise<Reply> {
  return client.ask(opcodes.sasl, (writer) => writeSaslToken(writer, { token }))
}

/** Does the whole exchange. Returns the error code of its last reply. */
async function logIn(client: WireClient, name = 'ann', password = 'her password'): Promise<number> {
  const challenge = readSaslToken((await step(client, bytes(''))).body).token!
  return (await step(client, new SaslLogin(name, password).respond(challenge)!.token)).error
}

async function admitted(port: number) {
  const opened = await WireClient.open(port)
  expect(await logIn(opened.client)).toBe(0)
  return opened
}

async function sessionCount(port: number): Promise<number> {
  return Number(/zk_global_sessions\t(\d+)/.exec(await word(port, 'mntr'))?.[1])
}

describe('a port that requires authentication', () => {
  test('turns away every request of a stranger, and closes its session', async () => {
    const { port } = await served({ ...guarded, maxClientCnxns: 0 })
    const { client: owner } = await admitted(port)
    await create(owner, '/a')
    const digest = { type: 0, scheme: 'digest', proof: bytes('ann:her password') }
    const attempts: ((client: WireClient) => Promise<Reply>)[] = [
      (client) => get(client, '/a', true),
      (client) => remove(client, '/a'),
      (client) => client.ping(),
      (client) => client.ask(opcodes.setWatches, undefined, xids.setWatches),
      async (client) => {
        await client.ask(opcodes.auth, (writer) => writeAuthRequest(writer, digest), xids.auth)
        return get(client, '/a')
      },
      // Half an exchange.
      (client) => step(client, bytes('')).then(() => get(client, '/a')),
    ]

    for (const attempt of attempts) {
      const { client } = await WireClient.open(port)
      const { error, zxid, body } = await attempt(client)
      expect([error, zxid, body.remaining]).toEqual([turnedAway, 0, 0])
      await client.closed
    }
    expect((await exists(owner, '/a')).error).toBe(0)
    await vi.waitFor(async () => expect(await sessionCount(port)).toBe(1), patience)
  })

  test('ignores the requests behind a wrong password, and tells the operator why', async () => {
    const reasons: unknown[] = []
    const note = (message: unknown): number => reasons.push((message as { reason?: string }).reason)
    subscribe('conclave:peer', note)
    onTestFinished(() => void unsubscribe('conclave:peer', note))
    const { port } = await served(guarded)
    const { client } = await WireClient.open(port)
    const challenge = readSaslToken((await step(client, bytes(''))).body).token!
    client.inOnePiece(() => {
      void step(client, new SaslLogin('ann', 'his password').respond(challenge)!.token)
      void create(client, '/a')
    })
    await client.closed
    const kerberos = await WireClient.open(port)

    expect(client.log).toEqual(['1', `2 ${String(turnedAway)}`, 'closed'])
    expect((await step(kerberos.client, Uint8Array.of(0x60, 0x82))).error).toBe(turnedAway)
    expect((await exists((await admitted(port)).client, '/a')).error).toBe(wireErrors.noNode)
    await vi.waitFor(() => {
      expect(reasons.join()).toMatch(/password of the SASL user ann is wrong.*Kerberos/)
    }, patience)
  })

  test('lets no stranger take a session, even with its password', async () => {
    const { port } = await served(guarded)
    const { client: owner, response } = await admitted(port)
    await create(owner, '/lock', { flags: 1 })
    const stolen = { sessionId: response.sessionId, password: response.password!, readOnly: false }
    const { client: thief } = await WireClient.open(port, stolen)

    expect((await thief.ask(opcodes.closeSession)).error).toBe(turnedAway)
    await thief.closed
    expect((await exists(owner, '/lock')).error).toBe(0)
  })

  test('keeps a session that its client has resumed while its first connection was still examined', async () => {
    const { port } = await served(guarded)
    const { client: first, response } = await WireClient.open(port)
    const same = { sessionId: response.sessionId, password: response.password!, readOnly: false }
    const { client: second } = await WireClient.open(port, same)
    await logIn(second)
    await first.ping()
    await first.closed

    const created = create(second, '/lock', { flags: 1 })
    expect(await Promise.race([created, second.closed])).toMatchObject({ error: 0 })
    expect(await Promise.race([second.ping(), second.closed])).toMatchObject({ error: 0 })
  })

  test('gives the strangers of one address only so many sessions at a time', async () => {
    const { peer, port } = await served(guarded)
    const most = defaultEndpointLimits.maxAddressUnauthenticatedSessions
    const strangers = await Promise.all(Array.from({ length: most }, () => WireClient.open(port)))
    const late = await WireClient.reach(port)
    const greeted = late.greet()
    // A session that is requested later exists later.
    await word(port, 'ruok')
    await peer.session()

    expect(await sessionCount(port)).toBe(most + 1)
    await logIn(strangers[0]!.client)
    await greeted
    expect(await logIn(late)).toBe(0)
  })

  test('answers strangers only the words that have figures', async () => {
    const { port } = await served(guarded)

    expect(await word(port, 'ruok')).toBe('imok')
    expect(await word(port, 'srvr')).toContain('Mode: standalone')
    expect(JSON.parse(await word(port, 'ensm'))).toEqual({
      usesDiscovery: false,
      isDiscoveryFailing: false,
      otherEnsembles: [],
    })
    for (const letters of ['dump', 'wchp', 'cons', 'conf', 'srst']) {
      expect(await word(port, letters)).toBe(
        `${letters} is not executed because the client has not authenticated.\n`,
      )
    }
  })

  test('admits a certificate, and creates no session for a client that can have none', async () => {
    const secure = { ...certificate('server'), ca: authority, clientAuth: 'want', port: 0 } as const
    const superUsers = ['x509:CN=client,OU=one+OU=two,O=Conclave\\, tests,C=CH']
    const { peer, port } = await served({ ...guarded, requireAuth: ['x509'], secure, superUsers })
    const place = { port: peer.status().zookeeper!.securePort!, host: '127.0.0.1', ca: authority }
    const known = new WireClient(connectTls({ ...place, ...certificate('client') }))
    const unknown = new WireClient(connectTls(place))
    onTestFinished(() => known.destroy())
    await Promise.all([known.greet(), unknown.greet()])
    const { client: plain } = await WireClient.open(port)
    await create(known, '/a', { acl: [{ permissions: 31, scheme: 'sasl', id: 'bob' }] })

    expect(await sessionCount(port)).toBe(1)
    expect((await get(known, '/a')).error).toBe(0)
    expect((await get(unknown, '/')).error).toBe(turnedAway)
    expect(await logIn(plain)).toBe(0)
    expect((await get(plain, '/')).error).toBe(turnedAway)
  })

  test('moves a session only after SASL, and guards read-only mode too', async () => {
    const timing = { heartbeatMs: 50, silentPeerMs: 500, electionSettleMs: 50 }
    const zookeeper = { ...guarded, port: 0 }
    const options = await ensembleOptions(2, { timing, zookeeper, thread: 'inline' })
    const peers = await Promise.all(options.map((one) => openPeer(one)))
    await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
    const [first = 0, second = 0] = peers.map((peer) => peer.status().zookeeper!.port!)
    const { client: owner, response } = await admitted(first)
    const { zxid } = await create(owner, '/a', {
      acl: [{ permissions: 31, scheme: 'auth', id: '' }],
    })
    await vi.waitFor(() => expect(peers[1]!.status().lastApplied).toBe(zxid), patience)
    const same = { sessionId: response.sessionId, password: response.password!, readOnly: false }
    const { client: thief } = await WireClient.open(second, same)
    expect((await get(thief, '/')).error).toBe(turnedAway)
    const { client: moved } = await WireClient.open(second, same)
    expect(await Promise.race([create(owner, '/b'), owner.closed])).toMatchObject({ error: 0 })
    expect(await logIn(moved)).toBe(0)
    expect((await get(moved, '/a')).error).toBe(0)
    await owner.closed

    await peers[0]!.close({ timeoutMs: 1 })
    await vi.waitFor(async () => expect(await word(second, 'isro')).toBe('ro'), patience)
    const stranger = await WireClient.open(second, { readOnly: true })
    const reader = await WireClient.open(second, { readOnly: true })
    await logIn(reader.client)
    expect((await get(stranger.client, '/b')).error).toBe(turnedAway)
    expect((await get(reader.client, '/a')).error).toBe(0)
  })
})

test('without requireAuth, SASL adds an identity for ACLs, and a failure ends the connection', async () => {
  const { port } = await served({ sasl })
  const { client } = await admitted(port)
  const { client: other } = await WireClient.open(port)
  await create(client, '/a', { acl: [{ permissions: 31, scheme: 'sasl', id: 'ann' }] })

  expect(readWhoAmIResponse((await client.ask(opcodes.whoAmI)).body)).toContainEqual({
    scheme: 'sasl',
    user: 'ann',
  })
  expect((await get(other, '/')).error).toBe(0)
  expect((await get(other, '/a')).error).toBe(wireErrors.noAuth)
  expect(await logIn(other, 'ann', 'wrong')).toBe(wireErrors.authFailed)
  await other.closed
})
