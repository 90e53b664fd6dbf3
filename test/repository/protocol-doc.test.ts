/**
 * Checks that docs/internals/PROTOCOL.md and the code agree: every message has a row, and every invariant is
 * named in at least three of four places: the page, the code, the simulator, a test.
 */
import { describe, expect, test } from 'vitest'
import { listFiles, readText } from '../support/source-files.ts'

const page = readText('docs/internals/PROTOCOL.md')
const sources = listFiles()
  .filter((path) => /^(packages|test)\/.*\.ts$/.test(path))
  .map((path) => ({ path, text: readText(path) }))

/** Returns the part of the page under a heading of the second level. */
function section(heading: string): string {
  const [, text] = page.split(new RegExp(`^## ${heading}$`, 'm'))
  return text?.split(/^## /m)[0] ?? ''
}

/** Returns the cells of a table's rows, without its head. */
function rowsOf(text: string): string[][] {
  const lines = text.split('\n').filter((line) => line.startsWith('|'))
  return lines.slice(2).map((line) =>
    line
      .slice(1, -1)
      .split('|')
      .map((cell) => cell.trim()),
  )
}

describe('messages', () => {
  test('the table has exactly the messages between peers', () => {
    const rows = rowsOf(section('Messages')).map(([type]) => type?.replaceAll('`', ''))
    const { text } = sources.find(({ path }) => path === 'packages/core/src/step/messages.ts') ?? {}
    const types = [...(text ?? '').matchAll(/readonly type: '([a-z-]+)'/g)].map((match) => match[1])

    expect(rows.sort()).toEqual(types.sort())
  })
})

const invariants = rowsOf(section('Invariants'))
const places = {
  code: (path: string) => /^packages\/[^/]+\/src\//.test(path) && !places.simulator(path),
  simulator: (path: string) => /^(packages\/sim|test\/simulated\/simulator)\/src\//.test(path),
  test: (path: string) => /^(packages\/[^/]+\/)?test\//.test(path) && !places.simulator(path),
}

/** Returns whether the text contains the name as a whole word. */
function names(text: string, name: string): boolean {
  return new RegExp(`\\b${name}\\b`).test(text)
}

describe('invariants', () => {
  test('the page has a table of invariants', () => {
    expect(invariants.length).toBeGreaterThan(20)
  })

  test.each(invariants)('%s is named in at least three of four places', (name = '') => {
    const homes = Object.values(places).filter((isPlace) =>
      sources.some(({ path, text }) => isPlace(path) && names(text, name)),
    )

    expect(1 + homes.length).toBeGreaterThanOrEqual(3)
  })

  test.each(invariants)(
    '%s is named in the files of its row',
    (name = '', _holds, _from, ...cells) => {
      const [code = '', simulator = '', tests = ''] = cells
      const strays: string[] = []
      for (const [cell, isPlace] of [
        [code, places.code],
        [simulator, places.simulator],
        [tests, places.test],
      ] as const) {
        for (const [, suffix = ''] of cell.matchAll(/`([^`]+)`/g)) {
          const named = sources.filter(({ path }) => isPlace(path) && path.endsWith(`/${suffix}`))
          if (!named.some(({ text }) => names(text, name))) strays.push(suffix)
        }
      }

      expect(strays).toEqual([])
    },
  )

  test('the code uses only invariants of the page', () => {
    const known = new Set(invariants.map(([name]) => name))
    const letters = new Set(invariants.map(([name = '']) => name[0]))
    const pattern = new RegExp(`\\b[${[...letters].join('')}][1-9]\\d?\\b`, 'g')
    const unknown = sources
      .filter(({ path }) => path !== 'test/repository/protocol-doc.test.ts')
      .flatMap(({ path, text }) =>
        [...text.matchAll(pattern)]
          .map((match) => match[0])
          .filter((name) => !known.has(name))
          .map((name) => `${path}: ${name}`),
      )

    expect([...new Set(unknown)]).toEqual([])
  })
})
