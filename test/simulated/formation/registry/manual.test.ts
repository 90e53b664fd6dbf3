/** The random runs judge by what the manual promises, so they must quote it. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { sentences } from './excuses.ts'
import { promises } from './promises.ts'

const page = readFileSync(
  new URL('../../../../docs/production/deploying.md', import.meta.url),
  'utf8',
)

test.each(Object.keys(promises))('deploying.md has the row "%s"', (row) => {
  expect(page).toContain(`\n| ${row} |`)
})

test.each(Object.values(sentences))('deploying.md says: %s', (sentence) => {
  expect(page).toContain(sentence)
})
