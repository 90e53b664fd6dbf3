/** Restoring into directories that are not empty, and ensembles that are restored in part. */
import { mkdir, readdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { restore } from 'conclave/backup'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone' } as const

async function smallBackup(): Promise<{ readonly old: string; readonly backup: Buffer }> {
  const old = join(await temporaryFolder(), 'old')
  const peer = await openPeer({ ...alone, dir: old, thread: 'inline' })
  const session = await peer.session()
  await session.create('/a', 'x'.repeat(100_000))
  const backup = await backupOf(peer)
  await peer.close()
  return { old, backup }
}

test('restore never writes into a directory that has data', async () => {
  const { old, backup } = await smallBackup()
  const folder = await temporaryFolder()
  await writeFile(join(folder, 'notes.txt'), 'x')

  for (const dir of [old, folder]) {
    expect(await rejectionOf(restore(streamOf(backup), { ...alone, dir }))).toMatchObject({
      code: 'DIR_FOREIGN',
      message: expect.stringContaining('a restore never overwrites data') as string,
    })
  }
  expect(await readdir(folder)).toEqual(['notes.txt'])
})

test('a restore from a corrupt file leaves nothing, and the next one succeeds', async () => {
  const { backup } = await smallBackup()
  const dir = join(await temporaryFolder(), 'new')
  const cut = restore(streamOf(backup.subarray(0, backup.length - 1)), { ...alone, dir })

  expect(await rejectionOf(cut)).toMatchObject({ code: 'BAD_BACKUP' })
  expect((await readdir(dir)).filter((name) => name !== 'lock')).toEqual([])
  await restore(streamOf(backup), { ...alone, dir })
  const peer = await openPeer({ ...alone, dir, thread: 'inline' })
  await peer.ready()
  // The session that was open when the backup was taken.
  expect(peer.status().lostSessions).toMatchObject([{ cause: 'restored' }])
})

/** What a restore moves out of `restoring/`, in this order. */
const moved = ['log', 'snapshot', 'conclave.json']

test.each([0, 1, 2])(
  'a peer refuses a restore that was killed after %s of 3 moves, and the next restore replaces it',
  async (count) => {
    const { backup } = await smallBackup()
    const dir = join(await temporaryFolder(), 'new')
    await restore(streamOf(backup), { ...alone, dir })
    await mkdir(join(dir, 'restoring'))
    for (const name of moved.slice(count)) {
      await rename(join(dir, name), join(dir, 'restoring', name))
    }

    expect(await rejectionOf(openPeer({ ...alone, dir, thread: 'inline' }))).toMatchObject({
      code: 'DIR_FOREIGN',
      message: expect.stringContaining('restore the backup again') as string,
    })
    await restore(streamOf(backup), { ...alone, dir })
    expect(await readdir(dir)).not.toContain('restoring')
    const peer = await openPeer({ ...alone, dir, thread: 'inline' })
    expect(await (await peer.session()).children('/')).toEqual(['a', 'zookeeper'])
  },
)

test('a restore that cannot write says so, and every refused restore closes its source', async () => {
  const { old, backup } = await smallBackup()
  const file = join(await temporaryFolder(), 'file')
  await writeFile(file, 'x')

  for (const [dir, code] of [
    [join(file, 'new'), 'STORAGE_FAILED'],
    [old, 'DIR_FOREIGN'],
  ] as const) {
    let isClosed = false
    const source = (async function* () {
      try {
        yield* streamOf(backup, 1_000)
      } finally {
        isClosed = true
      }
    })()
    expect(await rejectionOf(restore(source, { ...alone, dir }))).toMatchObject({ code })
    expect(isClosed).toBe(true)
  }
})

test('a restored peer and the old ones refuse each other, and say so', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  const peers = await Promise.all(options.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  const backup = await backupOf(peers[0]!)
  await peers[0]!.close()

  const { id, ensemble } = options[0]!
  const dir = join(await temporaryFolder(), 'new')
  await restore(streamOf(backup), { id, dir, ensemble })
  const restored = await openPeer({ ...options[0]!, dir })
  const refusal = await rejectionOf(restored.ready({ timeoutMs: 3_000 }))

  expect(refusal).toMatchObject({ code: 'TIMEOUT' })
  expect((refusal as Error).message).toMatch(/another ensemble/)
})
