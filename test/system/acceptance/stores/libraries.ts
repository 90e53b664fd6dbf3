/** `npm run suite -- libraries`: the suites that Verrou and mqemitter ship, through examples/libraries on three peers, and transactions.ts. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { after, describe, test } from 'node:test'
import { registerStoreTestSuite } from '@verrou/core/test_suite'
import { join, type App } from 'conclave/recipes'
import { sharedEmitter } from '../../../../examples/libraries/mqemitter.ts'
import { verrouStore } from '../../../../examples/libraries/verrou.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import './transactions.ts'

const folder = mkdtempSync(`${tmpdir()}/conclave-libraries-`)
const ensemble = (await freePorts(3)).map((port, at) => ({ id: at + 1, host: '127.0.0.1', port }))
const secret = 'the secret of this test'
const apps = await Promise.all(
  ensemble.map(({ id }) => join({ id, dir: `${folder}/${id}`, ensemble, secret }, '/shop')),
)

/** The assertions of Japa, the runner for which Verrou's suite is written. */
const japaAssert = {
  equal: assert.equal,
  deepEqual: assert.deepEqual,
  isTrue: (value: unknown) => assert.equal(value, true),
  isFalse: (value: unknown) => assert.equal(value, false),
  isString: (value: unknown) => assert.equal(typeof value, 'string'),
  rejects: (fn: () => Promise<unknown>, message: string) => assert.rejects(fn, { message }),
}

function verrouSuite(app: App): void {
  const japaTest = (title: string, fn: (context: object) => Promise<void>) => {
    let check = (running: Promise<void>) => running
    void test(title, async () => {
      await app.map('verrou').clear()
      await check(fn({ assert: japaAssert }))
    })
    return {
      throws(message: string, type: new () => Error) {
        check = (running) =>
          assert.rejects(running, (error) => error instanceof type && error.message === message)
      },
    }
  }
  registerStoreTestSuite({ test: japaTest, createStore: () => verrouStore(app) })
}

function mqemitterSuite(app: App): void {
  const register = createRequire(import.meta.url)('mqemitter/abstractTest.js') as (
    _: object,
  ) => void
  register({ test, builder: (options: never) => sharedEmitter(app, options) })
  void test('a message reaches the emitters of all peers', async () => {
    const emitters = apps.map((one) => sharedEmitter(one))
    const topics: string[] = []
    const listener = ({ topic }: { topic: string }, done: () => void): void => {
      topics.push(topic)
      done()
    }
    for (const one of emitters) await new Promise<void>((done) => one.on('a/+', listener, done))
    await new Promise((done) =>
      emitters[apps.findIndex((one) => one === app)]?.emit({ topic: 'a/b' }, done),
    )
    for (const one of emitters) await new Promise<void>((done) => one.close(done))
    assert.deepEqual(topics, ['a/b', 'a/b', 'a/b'])
  })
}

void describe('libraries', () => {
  for (const app of apps) {
    void describe(`Verrou on peer ${app.peer.id}`, () => verrouSuite(app))
    void describe(`mqemitter on peer ${app.peer.id}`, () => mqemitterSuite(app))
  }
  after(async () => {
    await Promise.all(apps.map((app) => app.close()))
    rmSync(folder, { recursive: true, force: true })
  })
})
