/**
 * Bundles service.ts, or another program, with the sources of the release, for ensembles of old and new peers. Every
 * later version must understand the files and messages of the release.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'

/** The commits that count as released. The first has store format 1 and links of version 1. */
type Release = '58022bf' | '00a49da'

interface Manifest {
  readonly name: string
  readonly exports: Readonly<Record<string, { readonly '@conclave/source'?: string }>>
}

/** Resolves imports of our packages to the release instead of this checkout. */
const releasedPackages = (directory: string): Plugin => ({
  name: 'released-packages',
  setup(bundling) {
    bundling.onResolve({ filter: /^(conclave|@conclave\/[a-z]+)(\/|$)/ }, ({ path }) => {
      const [, name = '', subpath = ''] = /^(conclave|@conclave\/[a-z]+)(.*)$/.exec(path) ?? []
      const folder = join(directory, 'packages', name.replace('@conclave/', ''))
      const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
      const source = manifest.exports[`.${subpath}`]?.['@conclave/source']
      if (source === undefined) throw new Error(`the release has no ${path}`)
      return { path: join(folder, source) }
    })
  },
})

/** 00a49da keeps the program of a peer's thread as text, which its own build makes. */
const releasedThread = (directory: string): Plugin => ({
  name: 'released-thread',
  setup(bundling) {
    bundling.onLoad({ filter: /thread[\\/]program-text\.ts$/ }, async () => {
      const builder = pathToFileURL(join(directory, 'packages/conclave/build/bundle-program.ts'))
      const { programModule } = (await import(builder.href)) as {
        readonly programModule: (plugins: readonly Plugin[]) => Promise<string>
      }
      return { contents: await programModule([releasedPackages(directory)]), loader: 'js' }
    })
  },
})

export async function releasedProgram(
  program = 'test/system/acceptance/service.ts',
  release: Release = '58022bf',
): Promise<URL> {
  const directory = `${root}node_modules/.cache/release-${release}`
  if (!existsSync(directory)) {
    const archive = execFileSync('git', ['archive', release, 'packages'], {
      cwd: root,
      maxBuffer: 2 ** 28,
    })
    mkdirSync(directory, { recursive: true })
    execFileSync('tar', ['-x', '-C', directory], { input: archive })
  }
  const outfile = join(directory, basename(program).replace('.ts', '.mjs'))
  await buildProgram([], outfile, program, [releasedPackages(directory), releasedThread(directory)])
  return pathToFileURL(outfile)
}
