/** The offline tools on a directory of the oldest store format. stored-data/ opens the directories of all releases. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { open } from 'conclave'
import {
  backupDirectory,
  checkDirectory,
  inspectBackup,
  readDirectory,
  restore,
} from 'conclave/backup'
import { expect, onTestFinished, test } from 'vitest'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

test('a directory of the preview is read, backed up and restored', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-released-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const dir = join(folder, 'old')
  const program = fileURLToPath(
    await releasedProgram('test/compat/released/write-data.ts', 'preview'),
  )
  const written = JSON.parse(
    execFileSync(process.execPath, [program, dir], { encoding: 'utf8' }),
  ) as object

  expect(await checkDirectory(dir)).toMatchObject({ ok: true, id: 1 })
  const stopped = await readDirectory(dir)
  expect(stopped).toMatchObject(written)
  expect(await inspectBackup(backupDirectory(dir))).toMatchObject(written)

  const restored = join(folder, 'new')
  await restore(backupDirectory(dir), { id: 1, dir: restored, ensemble: 'standalone' })
  expect(await readDirectory(restored)).toMatchObject({ digest: stopped.digest })
  const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'inline' })
  onTestFinished(() => peer.close())
  await peer.ready()
  const backup = join(folder, 'again')
  await restore(peer.backup(), { id: 1, dir: backup, ensemble: 'standalone' })
  expect((await readDirectory(backup)).znodeCount).toBe(stopped.znodeCount)
})
