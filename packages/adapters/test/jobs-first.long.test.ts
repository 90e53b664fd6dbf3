/** In the shutdown of a framework, running jobs end before their database closes, and the app closes last. Times are virtual. */
import { conclave } from '@conclave/adapters/fastify'
import { ConclaveModule } from '@conclave/adapters/nest'
import { runCoordinator } from '@conclave/adapters/node-cron'
import { App, join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { fastify } from 'fastify'
import { describe, expect, test } from 'vitest'

/** Starts the framework with a hook that closes the database. Returns the app, and the shutdown. */
type Start = (
  group: TestEnsemble,
  closeDatabase: () => Promise<void>,
) => Promise<[App, () => Promise<unknown>]>

const optionsOf = (group: TestEnsemble) => ({
  path: '/shop',
  source: group.peer(1),
  join: { clock: group.clock },
})

const frameworks: Record<string, Start> = {
  async Fastify(group, closeDatabase) {
    const server = fastify()
    await server.register(conclave, optionsOf(group))
    await server.addHook('onClose', closeDatabase).ready()
    return [server.conclave, () => server.close()]
  },
  async NestJS(group, closeDatabase) {
    class Database {
      readonly onModuleDestroy = closeDatabase
    }
    @Module({ imports: [ConclaveModule.forRoot(optionsOf(group))], providers: [Database] })
    class Root {}
    const nest = await NestFactory.createApplicationContext(Root, { logger: false })
    return [nest.get(App), () => nest.close()]
  },
}

describe.each(Object.keys(frameworks))('under %s', (name) => {
  test.each([
    [15_000, 'finished'],
    [60_000, 'aborted'],
  ])('a run of %i ms is %s before the database closes', async (runMs, outcome) => {
    await using group = await ensemble({ peers: 1 })
    const steps: string[] = []
    const [app, shutDown] = await frameworks[name]!(group, async () => {
      await app.lock('flush', () => steps.push('the database closes'))
    })
    const job = app.schedule('report', '0 0 1 1 *', async ({ signal }) => {
      steps.push('begun')
      await group.clock
        .sleep(runMs, signal)
        .finally(() => steps.push(signal.aborted ? 'aborted' : 'finished'))
    })
    await job.runNow()
    await group.until(() => steps.length > 0)
    await shutDown()

    expect(steps).toEqual(['begun', outcome, 'the database closes'])
    expect(app.health().state).toBe('closed')
  })
})

test('the grace period covers a task of node-cron, and leaves later times to other processes', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const coordinator = runCoordinator(app)
  expect(await coordinator.shouldRun('report:1', 1)).toBe(true)
  const closed = app.close({ graceMs: 20_000 })
  await group.advance(5_000)

  expect(app.health().state).toBe('connected')
  expect(await coordinator.shouldRun('report:2', 1)).toBe(false)
  await coordinator.onComplete?.('report:1')
  await group.advance(1_000)
  expect(app.health().state).toBe('closed')
  await closed
})
