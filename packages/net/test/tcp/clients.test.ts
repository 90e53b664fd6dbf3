import { once } from 'node:events'
import type { Socket } from 'node:net'
import { silentAnnouncement } from '@conclave/core/internal'
import { expect, onTestFinished, test } from 'vitest'
import { Prober } from '../../src/tcp/probe.ts'
import { TcpHarness } from './tcp-harness.ts'

test('a peer takes a limited number of clients, and still answers probes', async () => {
  const [harness, directoryId, secret] = [new TcpHarness(), 'ab'.repeat(16), 'shared']
  onTestFinished(() => harness.close())
  const ignore = (): void => undefined
  const own = silentAnnouncement(directoryId)
  const { port } = await harness.open(
    {
      identity: { id: 1, ensembleId: 7, configuration: null, directoryId },
      secret,
      limits: { maxClients: 1 },
      announce: () => own,
      onClient: (socket) => socket.pipe(socket),
    },
    { onLinkUp: ignore, onLinkDown: ignore, onMessages: ignore, onRefused: ignore },
  )
  const [address, prober] = [{ host: '127.0.0.1', port }, new Prober({ secret })]

  expect(await new Prober({}).enter(address)).toMatchObject({ code: 'WRONG_SECRET' })
  const { socket } = (await prober.enter(address)) as { socket: Socket }
  socket.write('echo')
  expect(String(await once(socket.resume(), 'data'))).toBe('echo')
  expect(await prober.enter(address)).toMatchObject({ code: 'TOO_MANY_CLIENTS' })
  expect(await prober.probe(address, own)).toHaveProperty('announcement')

  socket.destroy()
  await expect.poll(() => prober.enter(address)).toMatchObject({ announcement: { directoryId } })
})
