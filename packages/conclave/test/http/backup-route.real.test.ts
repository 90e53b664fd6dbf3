/** Backups as downloads: complete ones, failed ones, and clients that leave or read slowly. */
import { get, type IncomingMessage } from 'node:http'
import { httpHandler } from 'conclave/http'
import { inspectBackup } from 'conclave/backup'
import type { Peer } from 'conclave'
import { describe, expect, test, vi } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { ask, listen } from './http-client.ts'

const path = '/v1/backup'

function download(port: number): Promise<IncomingMessage> {
  return new Promise((answer, reject) => {
    get({ host: '127.0.0.1', port, path, agent: false }, answer).once('error', reject)
  })
}

/** A peer whose backup is this. */
function peerWith(backup: () => AsyncIterable<Uint8Array>): Peer {
  return { backup, inspect: () => undefined } as unknown as Peer
}

describe('GET /v1/backup', () => {
  test('sends a whole backup, and only if the handler is writable', async () => {
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    await peer.ready({ timeoutMs: 60_000 })
    const port = await listen(httpHandler(peer, { writable: true }))
    const readOnly = await listen(httpHandler(peer, { routes: 'all' }))

    const response = await download(port)
    expect(response.headers['content-type']).toBe('application/octet-stream')
    expect(await inspectBackup(response)).toMatchObject({ peerId: 1 })
    expect((await ask(port, { method: 'HEAD', path })).status).toBe(200)
    expect((await ask(readOnly, { method: 'GET', path })).status).toBe(403)
  })

  test('an error before the first bytes has a status', async () => {
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    const port = await listen(httpHandler(peer, { writable: true }))
    await peer.close()

    const { status, body } = await ask(port, { method: 'GET', path })
    expect(status).toBe(503)
    expect(JSON.parse(body)).toMatchObject({ error: { code: 'PEER_CLOSED' } })
  })

  test('after a later error the connection breaks, so that a part is not taken for the whole', async () => {
    let fail = (): void => undefined
    const isFailing = new Promise<void>((resolve) => (fail = resolve))
    const failing = peerWith(async function* () {
      yield Buffer.from('a part')
      await isFailing
      throw new Error('the disk does not answer')
    })
    const response = await download(await listen(httpHandler(failing, { writable: true })))
    fail()

    await expect(response.toArray()).rejects.toThrow('aborted')
    expect(response.complete).toBe(false)
  })

  test('waits for a slow client, and ends when it leaves', async () => {
    let taken = 0
    let isFreed = false
    const endless = peerWith(async function* () {
      try {
        for (;;) {
          taken += 1
          yield Buffer.alloc(1_000_000)
        }
      } finally {
        isFreed = true
      }
    })
    const response = await download(await listen(httpHandler(endless, { writable: true })))
    let before = -1
    // The buffers of both sockets are full once nothing more is taken.
    await vi.waitFor(() => {
      const isWaiting = taken === before
      before = taken
      expect(isWaiting).toBe(true)
    }, 60_000)
    expect(taken).toBeLessThan(100)

    response.destroy()
    await vi.waitFor(() => expect(isFreed).toBe(true), 60_000)
  })
})
