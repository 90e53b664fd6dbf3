/**
 * Bundles a program of the repository into one file that node can run. From the sources, each process would
 * start a second later.
 */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'

/** Below node_modules, so that the programs find the packages that are not bundled. */
const cache = `${root}node_modules/.cache/programs`
const programs = new Map<string, Promise<string>>()

/** Other sources than those of this checkout. */
export interface Sources {
  readonly name: string
  readonly plugins: readonly Plugin[]
}

/** Returns the path of the bundle, which each process makes once. `entry` is relative to the repository's root. */
export function bundled(entry: string, sources?: Sources): Promise<string> {
  const file = join(cache, sources?.name ?? '', dirname(entry), `${basename(entry, '.ts')}.mjs`)
  const program = programs.get(file) ?? bundle(entry, file, sources?.plugins)
  programs.set(file, program)
  return program
}

/** The same for a command of the repository. Processes that it starts after this call do not inherit its conditions. */
export async function asOneFile(entry: string): Promise<URL> {
  const file = await bundled(entry)
  process.execArgv = ['--enable-source-maps']
  return pathToFileURL(file)
}

async function bundle(entry: string, path: string, plugins?: readonly Plugin[]): Promise<string> {
  const [folder, name] = [dirname(path), basename(path)]
  mkdirSync(folder, { recursive: true })
  // Other processes may be starting the program, so it is replaced in one step. The draft is as deep as its place, because
  // source maps have relative paths.
  const draft = mkdtempSync(`${folder}-`)
  await buildProgram([], join(draft, name), entry, plugins)
  // The program comes last, after its source map and its worker.
  const parts = readdirSync(draft).filter((file) => file !== name)
  for (const file of [...parts, name]) renameSync(join(draft, file), join(folder, file))
  rmSync(draft, { recursive: true })
  return path
}
