/**
 * Reads the files of the repository as text and as syntax trees, for the tests that check its
 * rules. Build results and installed packages are left out.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

/** The root folder of the repository. */
export const root = resolve(fileURLToPath(import.meta.url), '../../..')

const notOurs = new Set(['node_modules', 'dist', 'data', 'coverage', '.git', '.tmp'])

/**
 * Returns the paths of all files, relative to the root, with `/` as separator, in a fixed order.
 */
export function listFiles(): string[] {
  const found: string[] = []
  const visit = (folder: string): void => {
    for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
      if (notOurs.has(entry.name)) continue
      const path = folder === '' ? entry.name : `${folder}/${entry.name}`
      if (entry.isDirectory()) visit(path)
      else if (entry.isFile()) found.push(path)
    }
  }
  visit('')
  return found.sort()
}

export function readText(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}

/** Returns the fenced blocks of a document that are in this language. */
export function readCode(path: string, language: string): string[] {
  const fence = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms')
  return [...readText(path).matchAll(fence)].map(([, block = '']) => block)
}

/** The fields of a package.json that the tests use. */
export interface Manifest {
  readonly name: string
  readonly version: string
  readonly scripts?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly exports?: Readonly<Record<string, string | Readonly<Record<string, string | null>>>>
}

export function readManifest(path: string): Manifest {
  return JSON.parse(readText(path)) as Manifest
}

/** Parses a TypeScript file, with `node.parent`. */
export function parseSource(path: string): ts.SourceFile {
  return ts.createSourceFile(path, readText(path), ts.ScriptTarget.ES2022, true)
}

/**
 * Returns everything that a file imports or re-exports from, with type imports and dynamic imports.
 */
export function importsOf(file: ts.SourceFile): string[] {
  return ts.preProcessFile(file.text).importedFiles.map(({ fileName }) => fileName)
}

/** Returns the folder of our package that an import names, or `undefined` for other imports. */
export function ownPackage(target: string): string | undefined {
  if (target === 'conclave' || target.startsWith('conclave/')) return 'conclave'
  return /^@conclave\/([^/]+)/.exec(target)?.[1]
}
