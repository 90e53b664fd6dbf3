/** B9 over TCP, where a dead address can accept connections, as a proxy does. */
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, openPeer, temporaryFolder } from '../workspace.ts'

test('one replica restores a closed backup beside an address that never finishes its handshake', async () => {
  const host = '127.0.0.1'
  const common = {
    backup: pathToFileURL(await temporaryFolder()).href,
    thread: 'inline',
    onWait: () => undefined,
  } as const
  const first = await openPeer({
    ...common,
    dir: await temporaryFolder(),
    id: 1,
    ensemble: 'standalone',
  })
  await (await first.session()).create('/kept')
  await first.close()
  const mute = createServer((socket) => socket.on('error', () => undefined).resume())
  await once(mute.listen(0, host), 'listening')
  onTestFinished(() => void mute.close())
  const [port] = (await freePorts(1)) as [number]
  const ensemble = `${host}:${port},${host}:${(mute.address() as AddressInfo).port}?volumes=false`
  await using peer = await open({
    ...common,
    dir: await temporaryFolder(),
    ensemble,
    listen: { host, port },
  })

  expect(await (await peer.session()).children('/')).toContain('kept')
})
