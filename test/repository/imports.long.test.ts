/**
 * Checks imports: between packages and between folders. Each test lists all errors at once.
 */
import { posix } from 'node:path'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import {
  importsOf,
  listFiles,
  ownPackage,
  parseSource,
  readManifest,
} from '../support/source-files.ts'

const siblings = ['storage', 'net', 'recipes', 'zookeeper']
/** The packages that have the public entries. */
const published = ['conclave', 'adapters', 'dashboard', 'testing']
/** The packages that a package may import, by folder names. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  core: [],
  runtime: ['core'],
  ...Object.fromEntries(siblings.map((name) => [name, ['core', 'runtime']])),
  sim: [],
  conclave: ['core', 'runtime', 'storage', 'net', 'recipes', 'zookeeper'],
  adapters: ['core', 'runtime', 'recipes', 'conclave'],
  dashboard: ['core', 'runtime', 'recipes', 'conclave'],
  testing: ['core', 'runtime', 'storage', 'net', 'recipes', 'sim', 'conclave'],
  cli: ['conclave', 'dashboard'],
}
/** The external packages that a package may import. Another one needs a decision record. */
const mayDependOn: Readonly<Record<string, readonly string[]>> = {
  storage: ['level', 'msgpackr'],
  net: ['msgpackr'],
  recipes: ['croner', 'lru-cache', 'msgpackr'],
  conclave: [
    '@exodus/bytes',
    '@aws-sdk/client-s3',
    '@azure/identity',
    '@azure/storage-blob',
    'google-auth-library',
    'pg',
  ],
  adapters: [
    '@nestjs/common',
    '@nestjs/core',
    '@nestjs/schedule',
    '@opentelemetry/api',
    'fastify',
    'node-cron',
    'prom-client',
    'socket.io-adapter',
  ],
}
const files = listFiles()
const sources = files.filter((path) => path.endsWith('.ts')).map(parseSource)
const inPackages = sources.filter((file) => /^packages\/[^/]+\/src\//.test(file.fileName))

const packageTests = sources
  .filter((file) => /^packages\/[^/]+\/test\//.test(file.fileName))
  .map((file) => ({ fileName: file.fileName, imports: importsOf(file) }))

function packageOf(path: string): string {
  return path.split('/')[1] ?? ''
}

/** External packages that every test may import. */
const testTools = [
  'vitest',
  'fast-check',
  'esbuild',
  'fastify',
  'prom-client',
  '@nestjs/terminus',
  'socket.io',
  'socket.io-client',
  '@opentelemetry/api',
  '@opentelemetry/context-async-hooks',
  '@opentelemetry/core',
  '@opentelemetry/sdk-metrics',
  '@opentelemetry/sdk-trace',
]

/** Within `packages`, these names would load the build. Tests import the workspace instead, such as `@conclave/testing`. */
const withoutSource = Object.entries(readManifest('packages/conclave/package.json').exports ?? {})
  .filter(([, target]) => typeof target === 'object' && target['@conclave/source'] === null)
  .map(([entry]) => posix.join('conclave', entry))

/** Returns whether a file of the package `name` may import `target`. */
function isAllowed(name: string, file: string, target: string): boolean {
  if (target.startsWith('.')) {
    const resolved = posix.join(posix.dirname(file), target)
    return resolved.startsWith(`packages/${name}/src/`) && target.endsWith('.ts')
  }
  if (target.startsWith('node:')) return true
  const own = ownPackage(target)
  if (own !== undefined) return mayImport[name]?.includes(own) ?? false
  return mayDependOn[name]?.some((one) => target === one || target.startsWith(`${one}/`)) ?? false
}

describe('packages', () => {
  test('a package imports only what lies below it, and what it declares', () => {
    const strays: string[] = []
    for (const file of inPackages) {
      const name = packageOf(file.fileName)
      const { dependencies, peerDependencies } = readManifest(`packages/${name}/package.json`)
      const declared = { ...dependencies, ...peerDependencies }
      for (const target of importsOf(file)) {
        if (!isAllowed(name, file.fileName, target)) {
          strays.push(`${file.fileName} imports ${target}`)
        } else if (!/^(\.|node:)/.test(target)) {
          const [dependency] = /^(?:@[^/]+\/)?[^/]+/.exec(target) ?? ['']
          if (!(dependency in declared)) strays.push(`${name} does not declare ${dependency}`)
        }
      }
    }

    expect(strays, 'forbidden imports').toEqual([])
  })

  test('the tests of a package import only that package, its dependencies and the test tools', () => {
    const strays: string[] = []
    for (const { fileName, imports } of packageTests) {
      const name = packageOf(fileName)
      const strange = imports.filter((target) => {
        if (target.startsWith('.')) {
          const resolved = posix.join(posix.dirname(fileName), target)
          const folders = [`packages/${name}/`, 'test/support/processes/', 'test/support/postgres/']
          // Real peers are opened with the helpers of their package.
          if (published.includes(name)) folders.push('packages/conclave/')
          return !folders.some((one) => resolved.startsWith(one))
        }
        if (target.startsWith('node:') || testTools.includes(target)) return false
        if (withoutSource.includes(target)) return true
        const own = ownPackage(target)
        if (own !== undefined && published.includes(name)) return own === 'cli'
        // These need an ensemble, and are tested as applications use them.
        if (['recipes', 'cli'].includes(name) && published.includes(own ?? '')) return false
        return own !== name && !isAllowed(name, fileName, target)
      })
      strays.push(...strange.map((target) => `${fileName} imports ${target}`))
    }

    expect(strays).toEqual([])
  })

  test('only the adapters import the packages that applications may lack', () => {
    const hosts = Object.keys(readManifest('package.json').peerDependencies ?? {})
    // The storage drivers import only types, and load their SDK when they are used.
    const strays = inPackages
      .filter(
        ({ fileName }) =>
          !/^packages\/(adapters|conclave\/src\/archive\/(clouds|postgres|sdk))\//.test(fileName),
      )
      .filter((file) => importsOf(file).some((target) => hosts.includes(target)))

    expect(strays.map((file) => file.fileName)).toEqual([])
  })

  test('the models of the simulator and of the differential import only types from the core', () => {
    const oracles = /^test\/simulated\/(simulator\/src\/(model|histories)|differential\/model)\//
    const shared = sources
      .filter((file) => oracles.test(file.fileName))
      .flatMap((file) =>
        file.statements.filter(
          (statement) =>
            ts.isImportDeclaration(statement) &&
            statement.moduleSpecifier.getText(file).includes('@conclave/core') &&
            statement.importClause?.phaseModifier !== ts.SyntaxKind.TypeKeyword,
        ),
      )

    expect(shared.map((one) => one.getText())).toEqual([])
  })

  test("only the entries of conclave import the operators' tools", () => {
    const admin = 'packages/conclave/src/admin/'
    const entries = entriesOf('conclave')
    const strays = inPackages
      .filter(({ fileName }) => !fileName.startsWith(admin) && !entries.includes(fileName))
      .filter((file) =>
        importsOf(file).some((target) => posix.join(file.fileName, '..', target).startsWith(admin)),
      )

    expect(strays.map((file) => file.fileName)).toEqual([])
  })
})

/** Returns the entry files of a package. They only export, so they may import every folder. */
function entriesOf(name: string): readonly string[] {
  const { exports = {} } = readManifest(`packages/${name}/package.json`)
  return Object.values(exports)
    .flatMap((target) => (typeof target === 'object' ? (target['@conclave/source'] ?? []) : []))
    .map((target) => posix.join(`packages/${name}`, target))
}

/** Returns the folders of an import cycle, or an empty list. */
function findCycle(imports: ReadonlyMap<string, ReadonlySet<string>>): readonly string[] {
  const finished = new Set<string>()
  const visit = (folder: string, way: readonly string[]): readonly string[] => {
    if (way.includes(folder)) return [...way.slice(way.indexOf(folder)), folder]
    if (finished.has(folder)) return []
    for (const next of imports.get(folder) ?? []) {
      const cycle = visit(next, [...way, folder])
      if (cycle.length > 0) return cycle
    }
    finished.add(folder)
    return []
  }
  for (const folder of imports.keys()) {
    const cycle = visit(folder, [])
    if (cycle.length > 0) return cycle
  }
  return []
}

/** Returns the folders of an import cycle among these files, or an empty list. */
function cycleAmong(members: readonly ts.SourceFile[]): readonly string[] {
  const imports = new Map<string, Set<string>>()
  for (const file of members) {
    const folder = posix.dirname(file.fileName)
    const others = imports.get(folder) ?? new Set()
    imports.set(folder, others)
    for (const target of importsOf(file).filter((one) => one.startsWith('.'))) {
      const other = posix.dirname(posix.join(folder, target))
      if (other !== folder) others.add(other)
    }
  }
  return findCycle(imports)
}

describe('folders', () => {
  const names = [...new Set(inPackages.map((file) => packageOf(file.fileName)))]

  test.each(names)('no two folders of %s import each other, directly or through others', (name) => {
    const entries = entriesOf(name)
    const members = inPackages.filter(
      ({ fileName }) => packageOf(fileName) === name && !entries.includes(fileName),
    )

    expect(cycleAmong(members)).toEqual([])
  })
})

describe('the simulator', () => {
  const folder = 'test/simulated/simulator/src/'
  const members = sources.filter(({ fileName }) => fileName.startsWith(folder))

  test('the simulator imports only its own files, the core and @conclave/sim', () => {
    const strays = members.flatMap((file) =>
      importsOf(file)
        .filter((target) =>
          target.startsWith('.')
            ? !posix.join(posix.dirname(file.fileName), target).startsWith(folder)
            : !['core', 'sim'].includes(ownPackage(target) ?? ''),
        )
        .map((target) => `${file.fileName} imports ${target}`),
    )

    expect(strays).toEqual([])
  })

  test('no two folders of the simulator import each other, directly or through others', () => {
    expect(members).not.toEqual([])
    expect(cycleAmong(members)).toEqual([])
  })
})
