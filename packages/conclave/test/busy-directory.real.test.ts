/** Opening a directory that another peer uses, with and without a `timeoutMs`. */
import { join } from 'node:path'
import { open, type OpenOptions } from 'conclave'
import { describe, expect, test } from 'vitest'
import { rejectionOf } from './local/scripted-host.ts'
import { openPeer, temporaryFolder } from './workspace.ts'

describe.each(['worker', 'inline'] as const)('open with thread: %s', (thread) => {
  const standalone = async (): Promise<OpenOptions> => ({
    id: 1,
    dir: await temporaryFolder(),
    ensemble: 'standalone',
    thread,
  })

  test('waits for a directory within its timeoutMs, until its owner has closed', async () => {
    const options = await standalone()
    const first = await openPeer(options)
    const next = openPeer({ ...options, timeoutMs: 60_000 })
    // Fails after an attempt that began later, so `next` was refused at least once.
    await expect(open(options)).rejects.toMatchObject({ code: 'DIR_LOCKED' })

    await first.close()

    await expect((await next).ready({ timeoutMs: 60_000 })).resolves.toBeUndefined()
  })

  test('stops waiting for a directory when its signal aborts', async () => {
    const options = await standalone()
    const first = await openPeer(options)
    const controller = new AbortController()
    const next = rejectionOf(open({ ...options, timeoutMs: 60_000, signal: controller.signal }))
    await expect(open(options)).rejects.toMatchObject({ code: 'DIR_LOCKED' })

    controller.abort()

    await expect(next).resolves.toMatchObject({ code: 'ABORTED' })
    await first.close()
  })

  test('peers can start at once below a folder that does not exist', async () => {
    const options = await standalone()
    const dirs = ['1', '2', '3'].map((name) => join(options.dir, 'data', name))

    const peers = await Promise.all(dirs.map((dir) => openPeer({ ...options, dir })))

    expect(peers).toHaveLength(3)
  })
})
