/** A group's pass counts until one of its inputs changes, so those must have all that it reads, and little else. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { allMutants } from '../simulated/mutants/all-mutants.ts'
import { root } from '../support/source-files.ts'

const ci = (...args: string[]): string[] =>
  execFileSync('bash', ['.ci/run', ...args], { cwd: root, encoding: 'utf8' })
    .trimEnd()
    .split('\n')

const always = ['packages/core/src/assert.ts', 'package-lock.json', '.ci/run']

test.each([
  ['long-formation-2', 'test/simulated/formation/registry/warden.ts', 'README.md'],
  ['long-recipes-1', 'test/simulated/recipes/workloads/map.ts', 'test/system/faults/run.ts'],
  ['all-faults', 'test/system/faults/shim.c', 'test/system/faults/checks.test.ts'],
  ['stopping', 'docs/production/stopping.md', 'docs/performance.md'],
  ['kubernetes', 'examples/deploy/kubernetes.yaml', 'bench/main.ts'],
  ['long-registry', 'test/system/acceptance/runner.ts', 'test/system/acceptance/stores/run.ts'],
])('%s depends on the product and on %s, but not on %s', (group, read, unread) => {
  const inputs = ci('--inputs', group)

  expect(inputs).toEqual(expect.arrayContaining([read, ...always]))
  expect(inputs).not.toContain(unread)
})

test('the mutants depend on the files that they edit, and on the tests that find them', () => {
  const inputs = new Set(ci('--inputs', 'all-mutants-1'))
  const named = allMutants.flatMap(({ edits, found }) =>
    [...edits, ...(found.type === 'tests' ? [found] : [])].map(({ file }) => file),
  )

  expect(named.filter((file) => !inputs.has(file))).toEqual([])
})
