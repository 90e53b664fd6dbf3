/** An application that is bundled: with Conclave beside the bundle, and, against the documents, within it. */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { build, type Format } from 'esbuild'
import { run, type Project } from './project.ts'

const application = `
import { open } from 'conclave'
export const done = (async () => {
  const peer = await open({ id: 1, dir: process.argv[2], ensemble: 'standalone' })
  await peer.ready()
  await peer.close()
})()
`

/** The usual way to give a bundle of ES modules its `require` back. */
const withRequire = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`

export async function checkBundles(project: Project): Promise<void> {
  project.write('application.mjs', application)
  // Where no package can be found.
  const elsewhere = join(project.folder, '../elsewhere')
  const formats: readonly Format[] = ['esm', 'cjs']
  for (const format of formats) {
    const extension = format === 'esm' ? 'mjs' : 'cjs'
    const bundle = async (folder: string, external: string[], js = ''): Promise<string> => {
      const outfile = join(folder, `bundle.${extension}`)
      const entryPoints = [join(project.folder, 'application.mjs')]
      await build({
        entryPoints,
        outfile,
        external,
        format,
        banner: { js },
        bundle: true,
        platform: 'node',
      })
      return outfile
    }
    const data = join(elsewhere, format)
    await run('node', [await bundle(project.folder, ['conclave']), data])
    await assert.rejects(run('node', [await bundle(elsewhere, []), data]), /--external:conclave/)
    if (format === 'cjs') continue
    const patched = await bundle(elsewhere, [], withRequire)
    await assert.rejects(run('node', [patched, data]), /--external:conclave/)
  }
}

const webpackBuild = `
const options = { mode: 'none', target: 'node', entry: './client.cjs', output: { path: __dirname + '/webpack' }, externalsType: 'commonjs', externals: process.argv.slice(2) }
require('webpack')(options, (error, stats) => console.log(error ?? stats.toString({ all: false, errors: true, warnings: true })))
`

const inlinePeer = `
const options = { id: 1, dir: 'webpack/data', ensemble: 'standalone', thread: 'inline', backup: 's3://bucket/shop?endpoint=http://127.0.0.1:1' }
require('conclave').open(options).catch((error) => console.log(error.message))
`

/** A client or an inline peer may be bundled. The project must have webpack, and no SDK of a cloud. */
export async function checkWebpack(project: Project): Promise<void> {
  const context = { cwd: project.folder }
  project.write('client.cjs', "console.log(typeof require('conclave/recipes').join)")
  project.write('webpack-build.cjs', webpackBuild)
  assert.doesNotMatch(
    await run('node', ['webpack-build.cjs'], context),
    /@aws-sdk|@azure|google-auth/,
  )
  assert.equal(await run('node', ['webpack/main.js'], context), 'function\n')

  // This SDK is installed only during the build. It ends the process when it is loaded.
  const sdk = 'node_modules/@aws-sdk/client-s3'
  mkdirSync(join(project.folder, sdk), { recursive: true })
  project.write(`${sdk}/index.js`, "console.log('the bundled SDK'); process.exit()")
  project.write('client.cjs', inlinePeer)
  assert.doesNotMatch(await run('node', ['webpack-build.cjs', 'level'], context), /WARNING|ERROR/)
  rmSync(join(project.folder, sdk), { recursive: true })
  assert.equal(await run('node', ['webpack/main.js'], context), 'the bundled SDK\n')
}
