/** A server that Nitro has built: with the setting of docs/start/installing.md, and without it. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { readCode, readManifest } from '../../support/source-files.ts'
import { run, type Project } from './project.ts'

/** Runs at the server's start, before it listens. */
const plugin = `
import { join } from 'conclave'
const app = await join({}, '/shop')
await app.lock('a', () => console.log('has the lock'))
await app.close()
process.exit()
export default () => undefined
`

export async function checkNitro(project: Project): Promise<void> {
  const { devDependencies = {} } = readManifest('package.json')
  await project.install(['nitro@3.0.26123000', 'rolldown@1.6.0', `pg@${devDependencies['pg']}`])
  mkdirSync(join(project.folder, 'server/plugins'), { recursive: true })
  project.write('server/plugins/conclave.ts', plugin)
  /** Returns a folder with nothing but the server, as in an image. */
  const build = async (name: string, configuration: string): Promise<string> => {
    project.write('nitro.config.ts', configuration)
    await run('npx', ['nitro', 'build'], { cwd: project.folder })
    renameSync(join(project.folder, '.output/server'), `${project.folder}-${name}`)
    return `${project.folder}-${name}`
  }
  const start = (cwd: string): Promise<string> =>
    run('node', ['index.mjs'], { cwd, env: { NODE_ENV: 'development' } })

  const bundled = await build('bundled', "export default { serverDir: 'server' }")
  await assert.rejects(start(bundled), /traceDeps/)

  const [documented = ''] = readCode('docs/start/installing.md', 'ts')
  const traced = await build('traced', documented)
  assert.equal(await start(traced), 'has the lock\n')
  assert.ok(existsSync(join(traced, 'node_modules/pg')), 'the server lacks pg')
}
