/**
 * Bundles service.ts, or another program, with the sources of a release: the last one for ensembles of old and new
 * peers, and any for its stored data.
 */
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { transformSync, type Plugin } from 'esbuild'
import { withWorkerScript, writeWorker } from '../../../packages/conclave/build/bundle-worker.ts'
import { bundled } from '../../support/processes/one-file.ts'
import { lastRelease, releaseFolder, type Version } from '../../support/releases.ts'

interface Manifest {
  readonly name: string
  readonly exports?: Readonly<Record<string, { readonly '@conclave/source'?: string | null }>>
}

/**
 * Resolves imports of our packages to the release instead of this checkout. A program for several releases can `import()`
 * an entry that some of them lack: there, the call rejects.
 */
const releasedPackages = (directory: string): Plugin => ({
  name: 'released-packages',
  setup(bundling) {
    bundling.onResolve({ filter: /^(conclave|@conclave\/[a-z]+)(\/|$)/ }, ({ path, kind }) => {
      const [, name = '', subpath = ''] = /^(conclave|@conclave\/[a-z]+)(.*)$/.exec(path) ?? []
      const workspace = join(directory, 'packages', name.replace('@conclave/', ''))
      // Only the root names the public entries that other workspaces implement.
      for (const folder of name === 'conclave' ? [workspace, directory] : [workspace]) {
        const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
        const source = manifest.exports?.[`.${subpath}`]?.['@conclave/source']
        if (typeof source === 'string') return { path: join(folder, source) }
      }
      if (kind === 'dynamic-import') return { path, namespace: 'missing' }
      throw new Error(`the release has no ${path}`)
    })
    bundling.onLoad({ filter: /./, namespace: 'missing' }, ({ path }) => ({
      contents: `throw new Error('the release has no ${path}')`,
    }))
  },
})

/** 0.1.0 keeps the program of a peer's thread as text, which its own build makes. */
const releasedThread = (directory: string): Plugin => ({
  name: 'released-thread',
  setup(bundling) {
    bundling.onLoad({ filter: /thread[\\/]program-text\.ts$/ }, async () => {
      const source = join(directory, 'packages/conclave/build/bundle-program.ts')
      // Node strips no types below node_modules, where the releases are.
      const builder = source.replace(/ts$/, `${randomUUID()}.mjs`)
      writeFileSync(builder, transformSync(readFileSync(source, 'utf8'), { loader: 'ts' }).code)
      const { programModule } = (await import(pathToFileURL(builder).href)) as {
        readonly programModule: (plugins: readonly Plugin[]) => Promise<string>
      }
      return { contents: await programModule([releasedPackages(directory)]), loader: 'js' }
    })
  },
})

/** Later releases keep that program in a file. */
const releasedWorker = (directory: string): Plugin =>
  withWorkerScript(async () => {
    const file = join(directory, 'worker.cjs')
    const entry: Plugin = {
      name: 'released-entry',
      setup(bundling) {
        const path = join(directory, 'packages/conclave/src/thread/worker-side/program.ts')
        bundling.onResolve({ filter: /worker-side\/program\.ts$/ }, () => ({ path }))
      },
    }
    await writeWorker(file, [entry, releasedPackages(directory)])
    return `{ file: ${JSON.stringify(file)} }`
  })

/** Returns the bundle of a program of the repository with the sources of the release. */
export async function releasedProgram(
  program = 'test/system/acceptance/service.ts',
  release: Version = lastRelease,
): Promise<URL> {
  const directory = releaseFolder(release)
  const plugins = [releasedPackages, releasedThread, releasedWorker].map((make) => make(directory))
  return pathToFileURL(await bundled(program, { name: release, plugins }))
}
