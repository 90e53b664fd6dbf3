/** Options that `structuredClone` cannot copy to the thread of a peer. */
import { open, type OpenOptions } from 'conclave'
import { expect, test } from 'vitest'
import { ensembleOptions, openPeer, temporaryFolder, timing } from '../workspace.ts'

test('options may be inherited, or getters of a class', async () => {
  const dir = await temporaryFolder()
  class Settings implements OpenOptions {
    readonly ensemble = 'standalone'
    readonly thread = 'worker'

    get id(): number {
      return 1
    }

    get dir(): string {
      return dir
    }
  }

  await (await open(new Settings())).close()
  await (await open(Object.create(new Settings()) as OpenOptions)).close()
})

test('options of reconfigure() may be a proxy, and invalid ones only fail their own call', async () => {
  const [options] = await ensembleOptions(1, { thread: 'worker', timing })
  const peer = await openPeer(options as OpenOptions)
  await peer.ready({ timeoutMs: 60_000 })
  const session = await peer.session()
  const added = { id: 2, host: '127.0.0.1', port: 9, role: 'observer' } as const

  const creating = session.create('/a')
  const adding = peer.reconfigure({ add: [new Proxy(added, {})] })
  await expect(creating).resolves.toMatchObject({ path: '/a' })
  await expect(adding).resolves.toMatchObject({ version: 2 })

  const odd = { ...added, id: 3, host: () => 'a' } as never
  await expect(peer.reconfigure({ add: [odd] })).rejects.toMatchObject({ code: 'BAD_OPTION' })
  const tls = new Proxy({ cert: '', key: '', ca: '' }, {})
  expect(() => peer.renewCertificates({ tls })).toThrow(/option tls\.ca is not PEM/)
})
