/**
 * The installed `conclave/keyv` under Keyv's own test suite, on both kinds of map. The suite depends on sqlite3, which it never loads. So it gets a
 * project of its own, where no install script runs and nothing is compiled.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { root } from '../../support/source-files.ts'
import { run, type Project } from './project.ts'

const suite = `
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { KeyvConclave } from 'conclave/keyv'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { Keyv } from 'keyv'

const vitest = { it, test, describe, beforeEach, afterEach, beforeAll, afterAll, expect, vi }
let group
let app
const stores = {
  'a map': () => new KeyvConclave(app, 'cache'),
  'a direct map': () => new KeyvConclave(app, 'direct-cache', { direct: true }),
}

beforeAll(async () => {
  group = await ensemble({ peers: 1, realTime: true })
  app = await join(group.peer(1), '/shop', { clock: group.clock })
})
afterAll(async () => {
  await app.close()
  await group.close()
})

describe.each(Object.entries(stores))('the suite of Keyv on %s', (_, store) => {
  // It expects a key to be there a moment after set(). On a busy machine, Keyv's own check of the time would disagree.
  beforeEach(({ task }) => {
    if (!/expired|when expires/.test(task.name)) vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  })
  afterEach(() => void vi.restoreAllMocks())
  keyvTestSuite(vitest, Keyv, store)
})

describe.each(Object.entries(stores))('the suite of Keyv for iterators on %s', (_, store) =>
  keyvIteratorTests(vitest, Keyv, store),
)
`

/** Returns the number of tests, all of which have passed. */
export async function checkKeyvSuite(project: Project, tarball: string): Promise<number> {
  // With --legacy-peer-deps and without optional packages, npm leaves out node-gyp and the binaries of a second vitest.
  const options = ['--ignore-scripts', '--omit=optional', '--legacy-peer-deps']
  await project.install([...options, tarball, '@keyv/test-suite@2.1.2', 'keyv@5.6.0'])
  project.write('keyv.test.mjs', suite)
  const vitest = [join(root, 'node_modules/vitest/vitest.mjs'), 'run', '--globals']
  const limits = ['--testTimeout=240000', '--hookTimeout=240000']
  const printed = await run('node', [...vitest, ...limits, '--no-color'], { cwd: project.folder })
  const count = Number(/Tests +(\d+) passed/.exec(printed)?.[1])
  assert.ok(count > 0, printed)
  return count
}
