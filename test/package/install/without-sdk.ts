/** AWS' SDK and `pg` are optional: without them, backups to a folder work, and each use of `s3://` or `postgres://` names the package to install. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePorts } from '../../support/processes/free-ports.ts'
import { run, type Project } from './project.ts'

const program = `
import { mkdtempSync } from 'node:fs'
import { open } from 'conclave'
import { join } from 'conclave/recipes'

const [backup, way] = process.argv.slice(2)
const options = { dir: mkdtempSync('peer-'), ensemble: 'standalone', backup }
const peer = way === 'join' ? undefined : await open({ ...options, thread: way })
const app = await join(peer ?? options, '/shop')
console.log(await app.once('first', () => way))
await app.close()
await peer?.close()
`

export async function checkWithoutSdk(project: Project): Promise<void> {
  const cwd = project.folder
  assert.throws(() => createRequire(join(cwd, 'package.json')).resolve('@aws-sdk/client-s3'))
  const context = { cwd, env: { AWS_EC2_METADATA_DISABLED: 'true' } }
  const node = (...args: string[]): Promise<string> => run('node', args, context)
  const folder = pathToFileURL(mkdtempSync(join(cwd, 'backup-'))).href
  const [port = 0] = await freePorts(1)
  const bucket = `s3://bucket/shop?endpoint=http://127.0.0.1:${port}`
  const advice = /run `npm install @aws-sdk\/client-s3`/

  project.write('backup.mjs', program)
  for (const way of ['join', 'worker', 'inline']) {
    // Each run has an empty directory, so the later ones have the result from the folder.
    assert.equal(await node('backup.mjs', folder, way), 'join\n')
    await assert.rejects(node('backup.mjs', bucket, way), advice)
  }
  await assert.rejects(
    node('backup.mjs', `postgres://127.0.0.1:${port}/shop`, 'join'),
    /run `npm install pg`/,
  )
  const conclave = 'node_modules/.bin/conclave'
  for (const command of [
    ['backups', 'list'],
    ['doctor', '--backup'],
  ]) {
    await node(conclave, ...command, folder)
    await assert.rejects(node(conclave, ...command, bucket), advice)
  }
  await assert.rejects(
    node(conclave, 'serve', '--port', '0', '--dir', 'served', '--backup', bucket),
    advice,
  )
}
