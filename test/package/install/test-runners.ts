/** A service's tests with the installed package: under Jest, Vitest and node:test. */
import { join } from 'node:path'
import { root } from '../../support/source-files.ts'
import { entries } from './entries.ts'
import { asCommonJs, run, type Project } from './project.ts'

/** Peers of both kinds, in a directory that is to be made, with what a test environment may have replaced. */
const ofPeers = `
import { mkdtempSync } from 'node:fs'
import { resolve } from 'node:path'
import { CoordinationError, open } from 'conclave'
import { join } from 'conclave/recipes'

for (const thread of ['worker', 'inline']) {
  test(thread, async () => {
    const dir = resolve(mkdtempSync('run-'), 'new', thread)
    for (const run of ['first', 'second']) {
      const peer = await open({ id: 1, dir, ensemble: 'standalone', thread })
      await peer.ready()
      const session = await peer.session()
      const { signal } = new AbortController()
      if (run === 'first') await session.create('/a', Buffer.from('b'), { signal })
      const { data } = await session.get('/a', { signal })
      expect(Buffer.from(data).toString()).toBe('b')
      await expect(session.get('/none')).rejects.toBeInstanceOf(CoordinationError)
      await peer.close()
    }
  })
}

test('with fake timers', async () => {
  const timers = typeof jest === 'undefined' ? vi : jest
  timers.useFakeTimers()
  try {
    const dir = resolve(mkdtempSync('run-'))
    const app = await join({ dir, ensemble: 'standalone' }, '/shop')
    timers.advanceTimersByTime(3_600_000)
    expect(await app.lock('a', () => 'held')).toBe('held')
    await app.close()
  } finally {
    timers.useRealTimers()
  }
})
`

/** Needs a NestJS that is CommonJS. */
const ofEntries = `
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'

test.each(${JSON.stringify(entries)})('%s loads', (entry) => {
  expect(Object.keys(require(entry))).not.toEqual([])
})

test('the module for NestJS provides the App', async () => {
  const { ConclaveModule } = require('conclave/nest')
  const { App } = require('conclave/recipes')
  const peer = { id: 1, dir: resolve(mkdtempSync('run-')), ensemble: 'standalone' }
  class Billing {}
  Module({ imports: [ConclaveModule.forRoot({ path: '/billing', peer })] })(Billing)
  const service = await NestFactory.createApplicationContext(Billing, { logger: false, abortOnError: false })
  expect(await service.get(App).lock('a', () => 'held')).toBe('held')
  await service.close()
})
`

/** Of the kit, in what Node itself runs. */
const ofKit = `
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ensemble } from 'conclave/testing'

test('a write outlives the loss of its leader', async () => {
  const group = await ensemble({ seed: 7 })
  const { id } = group.leader
  const session = await group.peers.find((peer) => peer.id !== id).session()
  group.crash(id)
  await session.create('/a')
  assert.deepEqual(await session.children('/'), ['a', 'zookeeper'])
  group.checkHistory()
  await group.close()
})
`

/** The runners' own 5 s are few on a busy machine. */
const patience = '--testTimeout=60000'

export async function checkTestRunners(project: Project): Promise<void> {
  const cwd = project.folder
  project.write('kit.test.mjs', ofKit)
  await run('node', ['--test', 'kit.test.mjs'], { cwd })

  project.write('peers.test.cjs', asCommonJs(ofPeers + ofEntries))
  for (const environment of ['node', 'jsdom']) {
    const options = ['--env', environment, patience, '--testMatch', '**/peers.test.cjs']
    await run('node', ['node_modules/jest/bin/jest.js', ...options], { cwd })
  }

  project.write('peers.test.mjs', ofPeers)
  const vitest = join(root, 'node_modules/vitest/vitest.mjs')
  await run('node', [vitest, 'run', '--globals', patience, '--root', cwd, 'peers.test.mjs'], {
    cwd,
  })
}
