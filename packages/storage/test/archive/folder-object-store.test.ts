import { existsSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { FolderObjectStore } from '../../src/archive/folder-object-store.ts'

test('a put succeeds although another process removes its empty subfolder', async () => {
  const root = mkdtempSync(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [place, subfolder] = [new FolderObjectStore(root), join(root, 'probes')]

  const putting = place.put('probes/a', Buffer.from('a'))
  // Node's pool creates the subfolder, and the put cannot continue while this thread is busy.
  while (!existsSync(subfolder));
  rmdirSync(subfolder)
  await putting

  expect(await place.get('probes/a')).toEqual(Buffer.from('a'))
})
