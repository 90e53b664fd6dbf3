/** Loads an interpreter of programs with one version of the package. */
import { mkdtempSync, readFileSync, rmSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { buildProgram, root } from '../../../simulated/mutants/plant.ts'
import type { Release } from '../../../support/releases.ts'
import { releasePlugins } from '../../../system/acceptance/released-program.ts'
import type { Observations } from './observer.ts'

export type Version<P> = (program: P, seed: number) => Promise<Observations>

/** Below node_modules, so that the bundles find the packages that they leave out. Several runs can overlap. */
mkdirSync(`${root}node_modules/.cache`, { recursive: true })
const folder = mkdtempSync(`${root}node_modules/.cache/upgrade-`)
process.once('exit', () => rmSync(folder, { recursive: true }))

const standIns = fileURLToPath(new URL('stand-ins.ts', import.meta.url))

/** A process handles only one stop signal, so the state of that module is reset for each program. */
const withStandIns: Plugin = {
  name: 'stand-ins',
  setup(bundling) {
    bundling.onResolve({ filter: /share\/share\.ts$/ }, ({ importer }) =>
      importer.endsWith('owned-peer.ts') ? { path: standIns } : undefined,
    )
    bundling.onLoad({ filter: /join[\\/]stop-signals\.ts$/ }, ({ path }) => {
      const [before, after] = readFileSync(path, 'utf8').split("import process from 'node:process'")
      if (after === undefined) throw new Error(`${path} does not import node:process`)
      const imported = `import { signalledProcess as process } from ${JSON.stringify(standIns)}`
      const reset = "process.on('restart', () => { closers.clear(); signalledMs = undefined })"
      return { contents: `${before}${imported}${after}\n${reset}`, loader: 'ts' }
    })
  },
}

/** `kind` is the folder of the interpreter. Without a release, loads the sources of this checkout. */
export async function loadVersion<P extends object>(
  kind: string,
  release?: Release,
): Promise<Version<P>> {
  const file = join(folder, `${kind}-${release ?? 'checkout'}.mjs`)
  const plugins = [withStandIns, ...(release === undefined ? [] : releasePlugins(release))]
  await buildProgram([], file, `test/compat/released/programs/${kind}/interpreter.ts`, plugins)
  const { href } = pathToFileURL(file)
  const load = async (url: string): Promise<Version<P>> =>
    ((await import(url)) as { readonly interpret: Version<P> }).interpret
  const plain = await load(href)
  // A second instance, because a module can keep the globals that it has found while loading.
  const faked = await withFakeTimers(() => load(`${href}?faked`))
  return (program, seed) =>
    Reflect.get(program, 'hasFakeTimers') === true
      ? withFakeTimers(() => faked(program, seed))
      : plain(program, seed)
}

/** Replaces what Jest's fake timers replace, with timers that never fire. */
async function withFakeTimers<T>(fn: () => Promise<T>): Promise<T> {
  const globals = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask']
  const places = [
    [process, 'nextTick'] as const,
    ...globals.map((name) => [globalThis, name] as const),
  ]
  const originals = places.map(([object, name]): unknown => Reflect.get(object, name))
  for (const [object, name] of places) Reflect.set(object, name, () => undefined)
  try {
    return await fn()
  } finally {
    for (const [index, [object, name]] of places.entries())
      Reflect.set(object, name, originals[index])
  }
}
