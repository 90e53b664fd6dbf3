/** The JSON routes that change something, and the bodies that they read. */
import { httpHandler } from 'conclave/http'
import { describe, expect, test, vi } from 'vitest'
import { ensembleOptions, freePorts, openPeer, temporaryFolder } from '../workspace.ts'
import { serve, serveOneConnection, type Ask } from './http-client.ts'

async function standalone(writable: boolean): Promise<Ask> {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  await peer.ready({ timeoutMs: 60_000 })
  return serve(httpHandler(peer, { routes: 'all', writable }))
}

describe('routes that change something', () => {
  test('are refused unless the handler is writable', async () => {
    const ask = await standalone(false)

    expect((await ask('POST', '/v1/handover', '{}')).status).toBe(403)
    expect((await ask('POST', '/v1/members', '{"remove":[1]}')).status).toBe(403)
  })

  test('refuse the forms of other sites, and bodies that are not JSON', async () => {
    const ask = await standalone(true)
    const type = { 'content-type': 'text/plain' }

    expect((await ask('POST', '/v1/handover', '{}', type)).status).toBe(415)
    const { status, body } = await ask('POST', '/v1/members', '{')
    expect(status).toBe(400)
    expect(JSON.parse(body)).toMatchObject({ error: { code: 'BAD_ARGUMENT' } })
    expect((await ask('POST', '/v1/members', '[1]')).status).toBe(400)
    expect((await ask('POST', '/v1/members', `"${'x'.repeat(70_000)}"`)).status).toBe(400)
    expect((await ask('POST', '/v1/members', '{"remove":["one"]}')).status).toBe(400)
  })

  test('refuse pages of other sites, although the application allows them to send JSON', async () => {
    const ask = await standalone(true)
    const headers = { origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' }

    expect((await ask('POST', '/v1/handover', '{}', headers)).status).toBe(403)
  })

  test('refuse a body that is too long, and answer the next request on the connection', async () => {
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    const ask = await serveOneConnection(httpHandler(peer, { writable: true }))
    const { status, body } = await ask('POST', '/v1/members', 'x'.repeat(8_000_000))

    expect(status).toBe(400)
    expect(body).toMatch('the body has more than 65536 bytes')
    expect((await ask('GET', '/livez')).status).toBe(200)
  })

  test('hand over the leadership and change the members', async () => {
    const options = await ensembleOptions(2)
    const peers = await Promise.all(options.map((one) => openPeer(one)))
    await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
    const leader = peers.find((peer) => peer.role === 'leader')
    const ask = await serve(httpHandler(leader as never, { writable: true }))

    const handedOver = await ask('POST', '/v1/handover', '{"timeoutMs":10000}')
    expect(handedOver.status).toBe(200)
    expect(JSON.parse(handedOver.body)).toMatchObject({ role: 'follower' })

    const [port = 0] = await freePorts(1)
    const member = { id: 3, role: 'observer', host: '127.0.0.1', port }
    const changed = await ask('POST', '/v1/members', JSON.stringify({ add: [member] }))
    expect(changed.status, changed.body).toBe(200)
    expect(JSON.parse(changed.body)).toMatchObject({ members: [{ id: 1 }, { id: 2 }, member] })
  })

  test('take a body that a parser of the framework has already read', async () => {
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    await peer.ready({ timeoutMs: 60_000 })
    const handler = httpHandler(peer, { writable: true })
    const ask = await serve((request, response) => {
      request.resume().on('end', () => {
        handler(Object.assign(request, { body: { timeoutMs: -7 } }), response)
      })
    })

    const { status, body } = await ask('POST', '/v1/handover', '{"timeoutMs":-7}')
    expect(status).toBe(400)
    expect(body).toMatch(/option timeoutMs is -7/)
  })
})

test('the sessions have text ids, their hosts and their ephemerals', async () => {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  const session = await peer.session()
  await session.create('/owner', '', { mode: 'ephemeral' })
  const ask = await serve(httpHandler(peer, { routes: 'all' }))

  await vi.waitFor(async () => {
    const { body } = await ask('GET', '/v1/sessions')
    expect(JSON.parse(body)).toEqual({
      sessions: [{ id: session.id, timeoutMs: 10_000, host: 1, ephemerals: ['/owner'] }],
    })
  }, 60_000)
})
