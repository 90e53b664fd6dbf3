/** The examples in adapters.md are files of this repository. test/package/install/hosts.ts runs them. */
import { expect, test } from 'vitest'
import { readCode, readText } from '../support/source-files.ts'

test('the examples in adapters.md are those of examples/adapters', () => {
  const files = ['peer', 'node-cron', 'nest', 'fastify']

  expect(readCode('docs/adapters.md', 'ts')).toEqual(
    files.map((name) => readText(`examples/adapters/${name}.ts`)),
  )
})
