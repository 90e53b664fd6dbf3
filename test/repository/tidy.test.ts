/**
 * Checks the rules of the repository: versions, references, and what every file must have. Each test lists all
 * errors at once. The linter has the rules for code.
 */
import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { listFiles, ownPackage, readManifest, readText, root } from '../support/source-files.ts'

const files = listFiles()
const sources = files.filter((path) =>
  /^(packages\/[^/]+|test\/simulated\/simulator)\/src\/.+\.ts$/.test(path),
)

describe('files', () => {
  test('every source file begins with a doc comment', () => {
    const silent = sources.filter((path) => !/^(#!.*\n)?\/\*\*/.test(readText(path)))

    expect(silent).toEqual([])
  })

  test('a shell script is checked out with LF, also on Windows', () => {
    const asked = ['check-attr', 'eol', 'examples/deploy/start-peer.sh']

    expect(execFileSync('git', asked, { cwd: root, encoding: 'utf8' })).toMatch(/eol: lf$/m)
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
    for (const [, folder = '', table = ''] of map.matchAll(
      /^### ((?:packages|test)\/\S+)$([^#]*)/gm,
    )) {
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

  test('the command, the changelog and the install commands have that version', () => {
    const { version } = readManifest('package.json')
    const tarballs = files
      .filter((path) => path.endsWith('.md'))
      .flatMap((path) => readText(path).match(/conclave-[\d.]+\.tgz/g) ?? [])

    expect(readText('packages/cli/src/frame/version.ts')).toContain(`'${version}'`)
    expect(readText('CHANGELOG.md')).toContain(`\n## ${version}\n`)
    expect(new Set(tarballs)).toEqual(new Set([`conclave-${version}.tgz`]))
  })

  test('every dependency has one exact version', () => {
    const seen = new Map<string, string>()
    const loose: string[] = []
    for (const path of [...manifests, 'docs/package.json']) {
      const { dependencies, devDependencies } = readManifest(path)
      for (const [name, version] of Object.entries({ ...dependencies, ...devDependencies })) {
        const isExact = /^(npm:[\w@/-]+@)?\d+\.\d+\.\d+(-[\w.]+)?$/.test(version)
        if (!isExact || (seen.get(name) ?? version) !== version) {
          loose.push(`${path}: ${name} ${version}`)
        }
        seen.set(name, version)
      }
    }

    expect(loose).toEqual([])
  })

  test.each(['package-lock.json', 'docs/package-lock.json'])(
    '%s contains no URL of a registry',
    (path) => {
      expect(readText(path)).not.toMatch(/"resolved": "\w+:/)
    },
  )
})
