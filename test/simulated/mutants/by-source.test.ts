/** `npm run suite -- mutants --editing`. */
import { expect, test } from 'vitest'
import { mutantsEditing } from './by-source.ts'
import { swarm, type Mutant } from './mutant.ts'
import { root } from './plant.ts'

const formation = 'packages/core/src/formation'
const claim = `${formation}/archive/ownership/claim.ts`
const link = `${formation}/archive-link.ts`

function mutant(id: string, files: readonly string[]): Mutant {
  const edits = files.map((file) => ({ file, from: 'true', to: 'false' }))
  return { id, bug: '', expects: [], edits, found: swarm() }
}

const mutants = [mutant('X1', [link]), mutant('X2', [claim]), mutant('X3', [link, claim])]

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
