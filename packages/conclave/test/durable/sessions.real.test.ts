/** `durable` in each kind of session, on real peers that upload to a folder in the background. */
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { connect, open } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { adminHandler } from '../../src/http/routing.ts'
import { resolveOptions } from '../../src/options/options.ts'
import { openHere } from '../../src/peer/opening/open-here.ts'
import { MemoryWatch } from '../../src/peer/resources/memory-watch.ts'
import { freePorts, temporaryFolder } from '../workspace.ts'
import { ending, unsaved } from './service.ts'

const host = '127.0.0.1'

async function replica() {
  const folder = await temporaryFolder()
  const bucket = `${folder}/bucket`
  mkdirSync(bucket)
  const [port = 0, clientPort = 0] = await freePorts(2)
  const options = {
    dir: `${folder}/data`,
    id: 1,
    ensemble: [{ id: 1, host, port }],
    backup: pathToFileURL(bucket).href,
    secret: 'a'.repeat(64),
    zookeeper: { host, port: clientPort },
  }
  /** Checks that a call waits while the bucket is down, that other calls pass it, and that it ends afterwards. */
  const expectWait = async (app: App, meanwhile?: () => Promise<void>): Promise<void> => {
    const add = (): Promise<number> => app.counter('n').add()
    expect(await app.durable(add)).toBe(1)
    renameSync(bucket, `${bucket}-away`)
    writeFileSync(bucket, '')
    await add()
    const session = await app.session()
    let reason = ''
    const waiting = session.saved({ onWait: (text) => (reason = text) })
    await expect.poll(() => reason).toContain(options.backup)
    expect(await ending(app.durable(add, { timeoutMs: 100 }))).toMatchObject(unsaved)
    await meanwhile?.()
    rmSync(bucket)
    renameSync(`${bucket}-away`, bucket)
    await waiting
  }
  return { options, address: `zk://${host}:${clientPort}`, expectWait }
}

function closing<T extends { close(): Promise<void> }>(opened: T): T {
  onTestFinished(() => opened.close())
  return opened
}

test.each(['worker', 'inline'] as const)(
  'a session of open() waits for the bucket: %s',
  async (thread) => {
    const { options, expectWait } = await replica()
    const peer = closing(await open({ ...options, thread }))

    await expectWait(closing(await join(peer, '/shop')))
  },
)

test('a wait continues when the shared peer moves', async () => {
  const { options, expectWait } = await replica()
  const first = closing(await join(options, '/shop'))
  const second = closing(await join(options, '/shop', { sessionTimeoutMs: 30_000 }))

  await expectWait(second, () => first.close())
})

test('a client needs no permission outside its chroot', async () => {
  const { options, address, expectWait } = await replica()
  const session = await closing(await open(options)).session()
  await session.create('/tenant')
  for (const path of ['/zookeeper', '/'])
    await session.setAcl(path, [{ scheme: 'digest', id: 'admin:x', permissions: 'cdrwa' }])

  await expectWait(closing(await join(() => connect(`${address}/tenant`), '/shop')))
})

test('durable work continues with full memory', async () => {
  const { options } = await replica()
  const started = await openHere(resolveOptions({ ...options, thread: 'inline' }), adminHandler)
  const app = closing(await join(closing(started.peer), '/shop'))
  const container = () => ({ limitBytes: 64 * 2 ** 20, usedBytes: 60 * 2 ** 20 })
  const watch = new MemoryWatch({
    container,
    shared: () => [],
    limitsTree: true,
    warn: () => undefined,
  })
  let nowMs = 0
  started.driver.afterStep = () => watch.poll(started, (nowMs += 1_000))
  const fill = async (): Promise<void> => {
    for (let key = 0; key < 200; key += 1) await app.map('m').set(String(key), 'x'.repeat(50_000))
  }
  await expect(fill()).rejects.toMatchObject({ limit: 'memory' })

  expect(await app.once('a', () => 1, { durable: true })).toBe(1)
  expect(await app.durable(() => app.map('m').take('0'))).toHaveLength(50_000)
})
