/**
 * `npm run build:binary`: builds the command `conclave` as one executable, `dist/conclave`. It is a
 * copy of the running Node, plus the bundled sources, AWS' SDK, `pg` and the native addon of the database.
 * It needs no other files, and runs wherever this Node runs.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'esbuild'
import { cloudSdks, withWorkerScript, workerOptions } from '../../conclave/build/bundle-worker.ts'

const here = dirname(fileURLToPath(import.meta.url))
const dist = join(here, '../../../dist')
const binary = join(dist, 'conclave')
const assets: Record<string, string> = {}

/** Loads the native addon of the database from the executable instead of the file system. */
const addonAsAsset: Plugin = {
  name: 'addon-as-asset',
  setup(bundling) {
    bundling.onLoad({ filter: /classic-level[\\/]binding\.js$/ }, ({ path }) => {
      const finder = createRequire(path)('node-gyp-build') as { path(folder: string): string }
      assets['classic-level'] = finder.path(dirname(path))
      const loader = JSON.stringify(join(here, 'native-addon.ts'))
      return { contents: `module.exports = require(${loader}).loadAddon('classic-level')` }
    })
  },
}

/** The executable has no files, so the program of its threads is an asset. */
const workerAsAsset = withWorkerScript(
  () => "{ text: require('node:sea').getAsset('worker', 'utf8') }",
)

if (process.platform !== 'linux') {
  throw new Error(`the executable can only be built on Linux, this is ${process.platform}`)
}
mkdirSync(dist, { recursive: true })
const parts = mkdtempSync(join(dist, 'parts-'))
try {
  const main = join(parts, 'main.cjs')
  const external = cloudSdks.filter((name) => !['@aws-sdk/client-s3', 'pg'].includes(name))
  const options = { ...workerOptions, external, plugins: [addonAsAsset, workerAsAsset] }
  assets['worker'] = join(parts, 'worker.cjs')
  await build({ ...options, outfile: assets['worker'] })
  await build({ ...options, entryPoints: [join(here, '../src/main.ts')], outfile: main })
  const output = join(parts, 'conclave')
  const settings = join(parts, 'settings.json')
  writeFileSync(
    settings,
    JSON.stringify({ main, output, assets, disableExperimentalSEAWarning: true }),
  )
  // Its output shows only if it fails.
  execFileSync(process.execPath, ['--build-sea', settings], { stdio: 'pipe' })
  renameSync(output, binary)
} finally {
  rmSync(parts, { recursive: true })
}
const megabytes = (statSync(binary).size / 1e6).toFixed(1)
console.log(
  `${binary}: ${megabytes} MB, of Node ${process.version} for ${process.platform}-${process.arch}`,
)
