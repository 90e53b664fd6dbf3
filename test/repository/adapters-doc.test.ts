/** The programs on the frameworks' pages are files of this repository. test/package/install runs them. */
import { expect, test } from 'vitest'
import { readCode, readText } from '../support/source-files.ts'

test.each([
  ['frameworks/adapters', 0, 'peer'],
  ['frameworks/adapters', 1, 'node-cron'],
  ['frameworks/nestjs', 0, 'nest'],
  ['frameworks/fastify', 0, 'fastify'],
])('in %s.md, example %i is examples/adapters/%s.ts', (page, at, name) => {
  expect(readCode(`docs/${page}.md`, 'ts')[at]).toBe(readText(`examples/adapters/${name}.ts`))
})

test('the examples for Next.js are those of examples/next', () => {
  const files = ['next.config.mjs', 'conclave.js', 'instrumentation.js']

  expect(readCode('docs/frameworks/nextjs.md', 'js')).toEqual(
    files.map((name) => readText(`examples/next/${name}`)),
  )
})
