/** The tarball, installed with pnpm, Yarn and Bun as docs/start/installing.md says. */
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { readCode } from '../../support/source-files.ts'
import { Project, run } from './project.ts'

const program = `
import { join } from 'conclave'
const app = await join({ thread: process.argv[2] }, '/shop')
await app.lock('a', () => console.log('has the lock'))
await app.close()
`

export async function checkPackageManagers(tools: Project, tarball: string): Promise<void> {
  await tools.install(['pnpm@12.32.0', '@yarnpkg/cli-dist@4.19.0', '@oven/bun-linux-x64@1.5.0'])
  const pnpm = join(tools.folder, 'node_modules/.bin/pnpm')
  const yarn = join(tools.folder, 'node_modules/.bin/yarn')
  const bun = join(tools.folder, 'node_modules/@oven/bun-linux-x64/bin/bun')
  const env = {
    // Yarn would refuse a dependency that we have raised on the day of its release.
    YARN_NPM_MINIMAL_AGE_GATE: '0',
    YARN_ENABLE_TELEMETRY: '0',
    // For a registry with a private CA.
    NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'],
  }

  const installedBy = async (manager: string, files: Readonly<Record<string, string>>) => {
    const project = new Project(`${tools.folder}-${basename(manager)}`)
    for (const [name, text] of Object.entries({ ...files, 'lock.mjs': program }))
      project.write(name, text)
    copyFileSync(tarball, join(project.folder, basename(tarball)))
    const context = { cwd: project.folder, env }
    await run(manager, ['add', `./${basename(tarball)}`], context)
    return context
  }

  const [settings = ''] = readCode('docs/start/installing.md', 'yaml')
  const withPnpm = await installedBy(pnpm, { 'pnpm-workspace.yaml': settings })
  assert.equal(await run('node', ['lock.mjs'], withPnpm), 'has the lock\n')

  const withYarn = await installedBy(yarn, { 'yarn.lock': '' })
  assert.equal(await run(yarn, ['node', 'lock.mjs'], withYarn), 'has the lock\n')
  await assert.rejects(run(yarn, ['node', 'lock.mjs', 'inline'], withYarn), /nodeLinker/)

  const withBun = await installedBy(bun, {})
  for (const runtime of ['node', bun])
    assert.equal(await run(runtime, ['lock.mjs'], withBun), 'has the lock\n')
}
