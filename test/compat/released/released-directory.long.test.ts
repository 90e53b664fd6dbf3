/** Directories that the release has written, and restored ones that it has used. */
import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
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
import { freePorts } from '../../support/processes/free-ports.ts'

test('a directory of the release is read, backed up and restored', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-released-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const dir = join(folder, 'old')
  const program = fileURLToPath(await releasedProgram('test/compat/released/write-data.ts'))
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

test('an ensemble that was restored here runs with the release, and back again', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-restored-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const old = await open({ id: 1, dir: join(folder, 'old'), ensemble: 'standalone' })
  onTestFinished(() => old.close())
  const session = await old.session()
  await session.create('/kept')
  const backup = join(folder, 'backup')
  await writeFile(backup, old.backup())

  const ports = await freePorts(3)
  const ensemble = ports.map((port, index) => ({ id: index + 1, host: '127.0.0.1', port }))
  const dirOf = (id: number): string => join(folder, String(id))
  for (const { id } of ensemble) await restore(backup, { id, dir: dirOf(id), ensemble })
  const program = fileURLToPath(await releasedProgram('test/compat/released/write-as-ensemble.ts'))
  await promisify(execFile)(process.execPath, [program, folder, ...ports.map(String)])

  // The release has taken part in the ensemble, so a quorum is enough now.
  for (const { id } of ensemble.slice(1)) {
    const peer = await open({ id, dir: dirOf(id), ensemble, secret: 'of a test', thread: 'inline' })
    onTestFinished(() => peer.close({ timeoutMs: 1 }))
    if (id === 2) continue
    await peer.ready({ timeoutMs: 60_000 })
    const reader = await peer.session()
    expect(await reader.children('/')).toEqual(['kept', 'written-by-the-release', 'zookeeper'])
  }
})
