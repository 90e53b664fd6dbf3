/** Lets the TypeScript compiler read the sources of a release as the package `conclave`. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import type { Manifest } from '../../support/source-files.ts'

/** The settings of a strict application. */
export const applicationOptions: ts.CompilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  allowImportingTsExtensions: true,
  experimentalDecorators: true,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts', 'lib.es2024.string.d.ts', 'lib.esnext.disposable.d.ts'],
  module: ts.ModuleKind.NodeNext,
  types: ['node'],
}

/** Returns the source of each entry of one package, by the name that is imported. */
export function entriesOf(folder: string, packageName = 'conclave'): Map<string, string> {
  const home = join(folder, 'packages', packageName)
  const manifest = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')) as Manifest
  const entries = new Map<string, string>()
  for (const [subpath, target] of Object.entries(manifest.exports ?? {})) {
    const source = typeof target === 'string' ? undefined : target['@conclave/source']
    if (source !== undefined) entries.set(manifest.name + subpath.slice(1), join(home, source))
  }
  return entries
}

/** The same for all packages. */
export function allEntriesOf(folder: string): [name: string, source: string][] {
  return readdirSync(join(folder, 'packages')).flatMap((name) => [...entriesOf(folder, name)])
}

/** The same settings, where our packages are those of the release. */
export function sourceOptions(folder: string): ts.CompilerOptions {
  const paths = Object.fromEntries(allEntriesOf(folder).map(([name, source]) => [name, [source]]))
  return { ...applicationOptions, paths }
}
