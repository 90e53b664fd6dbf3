/** Paths, methods and mounting of the handler, and its JSON routes. */
import { formatZxid, type Peer } from 'conclave'
import { httpHandler, type HttpHandlerOptions } from 'conclave/http'
import { describe, expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { serve, type Ask } from './http-client.ts'

async function standalone(): Promise<Peer> {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  await peer.ready({ timeoutMs: 60_000 })
  return peer
}

async function asking(options?: HttpHandlerOptions): Promise<Ask> {
  return serve(httpHandler(await standalone(), { routes: 'all', ...options }))
}

describe('routes', () => {
  test('the status is JSON with zxids as strings', async () => {
    const peer = await standalone()
    const ask = await serve(httpHandler(peer, { routes: 'all' }))
    await (await peer.session()).create('/applied')

    const { status, headers, body } = await ask('GET', '/v1/status')

    expect(status).toBe(200)
    expect(headers).toMatchObject({
      'content-type': 'application/json',
      'cache-control': 'no-store',
    })
    const { lastLogged, lastCommitted, lastApplied, configurationZxid } = peer.status()
    expect(JSON.parse(body)).toEqual({
      ...(JSON.parse(JSON.stringify(peer.status())) as object),
      lastLogged: formatZxid(lastLogged),
      lastCommitted: formatZxid(lastCommitted),
      lastApplied: formatZxid(lastApplied),
      configurationZxid: formatZxid(configurationZxid),
      // The delay of the event loop can change between the two.
      peers: [
        { id: 1, linked: true, role: 'leader', behind: 0, loopDelayMs: expect.any(Number) as 0 },
      ],
    })
  })

  test('HEAD has the headers of GET, and no body', async () => {
    const ask = await asking()

    const got = await ask('GET', '/livez')
    const head = await ask('HEAD', '/livez')

    expect(head).toMatchObject({ status: 200, body: '' })
    expect(head.headers['content-length']).toBe(got.headers['content-length'])
  })

  test('an unknown route is 404, a wrong method is 405 with the right ones', async () => {
    const ask = await asking()

    expect(await ask('GET', '/nothing')).toMatchObject({ status: 404 })
    expect(await ask('POST', '/livez')).toMatchObject({
      status: 405,
      headers: { allow: 'GET, HEAD' },
    })
  })

  test('with `next`, unknown paths go to the application', async () => {
    const handler = httpHandler(await standalone(), { routes: 'all' })
    const ask = await serve((req, res) => handler(req, res, () => res.end('the application')))

    expect((await ask('GET', '/nothing')).body).toBe('the application')
    expect((await ask('GET', '/livez')).body).toBe('ok\n')
  })

  test('the base path may be in the URL, or removed by the framework', async () => {
    const ask = await asking({ basePath: '/conclave/' })

    for (const path of ['/conclave/livez', '/livez', '/conclave/livez/?verbose']) {
      expect((await ask('GET', path)).status, path).toBe(200)
    }
    expect((await ask('GET', '/conclavelivez')).status).toBe(404)
  })

  test('an invalid option is refused', async () => {
    const peer = await standalone()

    expect(() => httpHandler(peer, { basePath: 'conclave' })).toThrow(/basePath is "conclave"/)
    expect(() => httpHandler(peer, { writeable: true } as never)).toThrow(/did you mean writable/)
    expect(() => httpHandler({} as Peer)).toThrow(/pass the peer that open\(\) or share\(\)/)
  })
})
