/** `npm run suite -- mutants --for` and `--editing`. */
import { expect, test } from 'vitest'
import { mutantsEditing, testsOf } from './by-source.ts'
import { failing, swarm, type Mutant } from './mutant.ts'
import { root } from './plant.ts'

const formation = 'packages/core/src/formation'
const claim = `${formation}/archive/ownership/claim.ts`
const link = `${formation}/archive-link.ts`

function mutant(id: string, files: readonly string[], found: Mutant['found']): Mutant {
  const edits = files.map((file) => ({ file, from: 'true', to: 'false' }))
  return { id, bug: '', origin: '', expects: [], edits, found }
}

const mutants = [
  mutant('X1', [link], swarm()),
  mutant('X2', [claim], failing('rules', 'one')),
  mutant('X3', [link, claim], failing('rules', 'another')),
]

test.each([
  ['a file', [claim], ['X2', 'X3']],
  ['an absolute path', [root + link], ['X1', 'X3']],
  ['a folder, but not a file whose name begins alike,', [`${formation}/archive`], ['X2', 'X3']],
  ['a folder with a final slash', [`./${formation}/`], ['X1', 'X2', 'X3']],
  ['a list of files', [claim, link], ['X1', 'X2', 'X3']],
  ['a file without mutants', ['package.json'], []],
])('%s selects each mutant that edits it once', (_, paths, ids) => {
  expect(mutantsEditing(mutants, paths).map(({ id }) => id)).toEqual(ids)
})

test('a path that does not exist is refused', () => {
  expect(() => mutantsEditing(mutants, [claim, 'clam.ts'])).toThrow('no file or folder clam.ts')
})

test('each test is listed once with its mutants, the one with the most first', () => {
  expect(testsOf(mutants)).toEqual(['rules  (X2 X3)', "the simulator's scenario swarm  (X1)"])
})
