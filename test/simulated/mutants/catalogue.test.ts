/** Checks the catalogue of mutants against the sources, without running any mutant. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { allMutants } from './all-mutants.ts'
import { plant, root, testFileOf } from './plant.ts'

const protocol = readFileSync(`${root}docs/internals/PROTOCOL.md`, 'utf8')

describe('the catalogue of mutants', () => {
  test('every edit fits exactly one place of its file', () => {
    const rotten: string[] = []
    for (const { id, edits } of allMutants) {
      try {
        plant(edits)
      } catch (error) {
        rotten.push(`${id}: ${String(error)}`)
      }
    }

    expect(rotten).toEqual([])
  })

  test('ids are unique', () => {
    const ids = allMutants.map(({ id }) => id)

    expect(ids.filter((id, index) => ids.indexOf(id) !== index)).toEqual([])
  })

  test('every expected finding is an invariant of PROTOCOL.md, or V1 to V7', () => {
    const isKnown = (name: string): boolean =>
      protocol.includes(`| ${name} |`) || /^V[1-7]$/.test(name)
    const unknown = allMutants.flatMap(({ id, expects }) =>
      expects.filter((name) => !isKnown(name)).map((name) => `${id}: ${name}`),
    )

    expect(unknown).toEqual([])
  })

  test('the tests that must find mutants exist', () => {
    const lost = allMutants.filter(({ found }) => {
      if (found.type !== 'tests') return false
      const text = readFileSync(root + testFileOf(found), 'utf8')
      // The first word can be the case of a `test.each`.
      return ![found.test, found.test.replace(/^\S+/, '%s')].some((name) => text.includes(name))
    })

    expect(lost.map(({ id }) => id)).toEqual([])
  })
})
