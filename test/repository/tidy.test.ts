/**
 * Checks the rules of the repository: the length of functions, versions, and what every file must have. Each test
 * lists all errors at once.
 */
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import {
  listFiles,
  nodesOf,
  ownPackage,
  parseSource,
  readManifest,
  readText,
} from '../support/source-files.ts'

const files = listFiles()
const sources = files.filter((path) => path.endsWith('.ts')).map(parseSource)
const inPackages = sources.filter((file) => /^packages\/[^/]+\/src\//.test(file.fileName))

/** Returns the name of a function, or something similar if it has none. */
function nameOf(node: ts.FunctionLikeDeclaration, file: ts.SourceFile): string {
  if (node.name !== undefined) return node.name.getText(file)
  if (ts.isConstructorDeclaration(node)) return 'constructor'
  const { parent } = node
  if (ts.isVariableDeclaration(parent) || ts.isPropertyAssignment(parent)) {
    return parent.name.getText(file)
  }
  if (ts.isCallExpression(parent)) return parent.arguments[0]?.getText(file).slice(0, 60) ?? ''
  return ''
}

/**
 * Returns whether the function only contains tests: the argument of `describe`, or the suite of an
 * interface.
 */
function isSuite(node: ts.FunctionLikeDeclaration, file: ts.SourceFile): boolean {
  const describes = (one: ts.Node): boolean =>
    ts.isCallExpression(one) && /^describe\b/.test(one.expression.getText(file))
  if (describes(node.parent)) return true
  if (node.body === undefined || !ts.isBlock(node.body)) return false
  return node.body.statements.some(
    (statement) => ts.isExpressionStatement(statement) && describes(statement.expression),
  )
}

function lineCount(file: ts.SourceFile, from: number, to: number): number {
  const lineAt = (position: number): number => file.getLineAndCharacterOfPosition(position).line
  return lineAt(to) - lineAt(from) + 1
}

describe('length', () => {
  test('a function has at most 70 lines', () => {
    const long: string[] = []
    for (const file of sources) {
      for (const node of nodesOf(file)) {
        if (!ts.isFunctionLike(node) || !('body' in node) || node.body === undefined) continue
        if (isSuite(node, file)) continue
        const key = `${file.fileName} ${nameOf(node, file)}`
        const lines = lineCount(file, node.getStart(file), node.end)
        if (lines > 70) long.push(`${key}: ${lines}`)
      }
    }

    expect(long, 'split these functions').toEqual([])
  })
})

describe('files', () => {
  test('every source file begins with a doc comment', () => {
    const silent = inPackages.filter((file) => !/^(#!.*\n)?\/\*\*/.test(file.text))

    expect(silent.map((file) => file.fileName)).toEqual([])
  })

  test('every decision record that is cited exists', () => {
    const records = files.filter((path) => path.startsWith('docs/decisions/'))
    const missing = files
      .filter((path) => /\.(ts|md)$/.test(path))
      .flatMap((path) => [...readText(path).matchAll(/\bADR (\d{4})\b/g)].map((match) => match[1]))
      .filter((number) => !records.some((path) => path.includes(`/${number ?? ''}-`)))

    expect(missing).toEqual([])
  })

  test('the map in ARCHITECTURE.md names existing files, each once', () => {
    const [, map = ''] = readText('docs/internals/ARCHITECTURE.md').split('## Map')
    const wrong: string[] = []
    for (const [, folder = '', table = ''] of map.matchAll(/^### (packages\/\S+)$([^#]*)/gm)) {
      const named = [...table.matchAll(/`([\w/-]+\.ts|[\w-]+\/)`/g)].map((match) => match[1] ?? '')
      for (const name of named) {
        const path = `${folder}/${name}`
        const isThere = files.some((file) =>
          name.endsWith('/') ? file.startsWith(path) : file === path,
        )
        if (!isThere || named.filter((one) => one === name).length > 1) wrong.push(path)
      }
    }

    expect(wrong).toEqual([])
  })

  test('no test is skipped, exclusive or repeated', () => {
    // `retry: { attempts }` is an option of jobs, not of vitest.
    const excuses = /\b(it|test|describe)\.(skip|only|todo|fails)\b|\bretry:(?! \{ attempts\b)/
    const excused = sources.filter(
      (file) => file.fileName.endsWith('.test.ts') && excuses.test(file.text),
    )

    expect(
      excused
        .map((file) => file.fileName)
        .filter((path) => path !== 'test/repository/tidy.test.ts'),
    ).toEqual([])
  })
})

describe('scripts', () => {
  test('every script runs an existing file', () => {
    const scripts = Object.values(readManifest('package.json').scripts ?? {})
    const named = scripts.flatMap((script) => script.match(/\S+\.ts\b/g) ?? [])

    expect(named.filter((path) => !files.includes(path))).toEqual([])
  })
})

describe('versions', () => {
  const manifests = files.filter((path) => /^(packages\/[^/]+\/)?package\.json$/.test(path))

  test('all packages have the same version, and depend on each other in that version', () => {
    const { version } = readManifest('package.json')
    const others = manifests.filter((path) => readManifest(path).version !== version)
    const loose = manifests.flatMap((path) =>
      Object.entries(readManifest(path).dependencies ?? {})
        .filter(([name, wanted]) => ownPackage(name) !== undefined && wanted !== version)
        .map(([name, wanted]) => `${path}: ${name} ${wanted}`),
    )

    expect([...others, ...loose]).toEqual([])
  })

  test('every dependency has one exact version', () => {
    const seen = new Map<string, string>()
    const loose: string[] = []
    for (const path of manifests) {
      const { dependencies, devDependencies } = readManifest(path)
      for (const [name, version] of Object.entries({ ...dependencies, ...devDependencies })) {
        const isExact = /^(npm:[\w-]+@)?\d+\.\d+\.\d+(-[\w.]+)?$/.test(version)
        if (!isExact || (seen.get(name) ?? version) !== version) {
          loose.push(`${path}: ${name} ${version}`)
        }
        seen.set(name, version)
      }
    }

    expect(loose).toEqual([])
  })

  test('the lockfile contains no URL of a registry', () => {
    expect(readText('package-lock.json')).not.toMatch(/"resolved": "\w+:/)
  })
})
