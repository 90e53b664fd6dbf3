/** No timer, socket or thread of Conclave keeps a process alive after a signal that it handles itself, and every call does. */
import { pathToFileURL } from 'node:url'
import { join, share } from 'conclave'
import { describe, onTestFinished, test } from 'vitest'
import { ensembleOptions, openPeer, temporaryFolder, timing } from '../workspace.ts'
import { expectEndByEmptyLoop, replicaOf, secret } from './empty-loop.ts'

const standalone = async () =>
  ({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' }) as const

/** Returns the URL of a shared storage on which one replica runs. */
async function runningService(): Promise<string> {
  const ensemble = pathToFileURL(await temporaryFolder()).href
  const app = await join(await replicaOf(ensemble), '/other', { closeOnSignals: false })
  onTestFinished(() => app.close())
  return ensemble
}

async function runningServer(): Promise<string> {
  const peer = await openPeer({ ...(await standalone()), zookeeper: { port: 0 } })
  await peer.ready()
  return `zk://127.0.0.1:${peer.status().zookeeper?.port}`
}

describe('a program that only closes its server ends by itself', () => {
  describe.each(['worker', 'inline'])('with thread: %s', (thread) => {
    test('as a standalone peer', async () => {
      await expectEndByEmptyLoop({ ...(await standalone()), thread })
    })

    test('as one of three listed members', async () => {
      const [own, ...others] = await ensembleOptions(3, { timing })
      await Promise.all(others.map(openPeer))
      await expectEndByEmptyLoop({ ...own, thread })
    })

    test('as one of two replicas', async () => {
      await expectEndByEmptyLoop({ ...(await replicaOf(await runningService())), thread })
    })

    test('as the standby of a shared directory', async () => {
      const options = await standalone()
      const host = await share(options)
      onTestFinished(() => host.close())
      await expectEndByEmptyLoop({ ...options, thread })
    })
  })

  test('as a client', async () => {
    await expectEndByEmptyLoop({ ensemble: await runningService(), secret, replica: false })
  })

  test('with the address of a server', async () => {
    await expectEndByEmptyLoop(await runningServer())
  })

  test('with a socket file', async () => {
    const options = await standalone()
    await (await openPeer(options)).ready()
    await expectEndByEmptyLoop(`unix:${options.dir}`)
  })

  test('with a function that opens sessions', async () => {
    await expectEndByEmptyLoop({ open: await runningServer() })
  })
})
