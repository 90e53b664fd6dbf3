/** The programs on the frameworks' pages are files of this repository. test/package/install runs them. */
import { expect, test } from 'vitest'
import { readCode, readText } from '../support/source-files.ts'

test.each([
  ['frameworks/adapters', 'peer'],
  ['frameworks/node-cron', 'node-cron'],
  ['frameworks/nestjs', 'nest'],
  ['frameworks/fastify', 'fastify'],
])('%s.md begins with examples/adapters/%s.ts', (page, name) => {
  expect(readCode(`docs/${page}.md`, 'ts')[0]).toBe(readText(`examples/adapters/${name}.ts`))
})

test('the examples for Next.js are those of examples/next', () => {
  const files = ['next.config.mjs', 'conclave.js', 'instrumentation.js']

  expect(readCode('docs/frameworks/nextjs.md', 'js')).toEqual(
    files.map((name) => readText(`examples/next/${name}`)),
  )
})
