/** A process on another runtime ends by an uncaught error, and the bucket must have its last write. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Archive, FolderObjectStore, loadCurrent } from '@conclave/storage'
import type { Project } from './project.ts'

const endings = {
  exception: "setTimeout(() => { throw new Error('a bug of the shop') })",
  rejection: "Promise.reject(new Error('a bug of the shop'))",
}

const program = `
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'

const peer = await open({ dir: 'data', ensemble: 'standalone', backup: pathToFileURL('bucket').href })
const session = await peer.session()
await session.saved()
await session.create('/last')
`

export async function checkExit(project: Project, command: readonly string[]): Promise<void> {
  for (const [name, ending] of Object.entries(endings)) {
    project.write('exit.mjs', program + ending)
    const folder = mkdtempSync(join(project.folder, 'run-'))
    mkdirSync(join(folder, 'bucket'))
    const service = project.startWith(command, 'exit.mjs', folder)
    const [printed, ended] = await Promise.all([text(service.stderr!), once(service, 'close')])
    assert.deepEqual(ended, [1, null], printed)
    assert.match(printed, /a bug of the shop/)
    const archive = new Archive(new FolderObjectStore(join(folder, 'bucket')), () => 1)
    const { head } = await archive.withTail(await archive.readHead())
    const { replica } = await loadCurrent(archive, head!)
    assert.ok(replica.tree.get('/last'), `the bucket lacks the last write before the ${name}`)
  }
}
