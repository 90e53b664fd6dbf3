import {
  ConclaveHealth,
  ConclaveJobs,
  ConclaveModule,
  Once,
  type HostedAppOptions,
} from '@conclave/adapters/nest'
import { App, type JobRun } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { Injectable, Module, Scope, type INestApplicationContext } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule'
import { HealthCheckService, TerminusModule } from '@nestjs/terminus'
import { describe, expect, onTestFinished, test } from 'vitest'
import { scheduledFire } from '../src/cron/scheduled-fire.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'
import { signal } from './signal.ts'

interface Start {
  readonly options: HostedAppOptions
  readonly providers?: (new () => object)[]
  readonly cronJobs?: boolean
}

async function startNest({
  options,
  providers = [],
  cronJobs = true,
}: Start): Promise<INestApplicationContext> {
  const conclave = ConclaveModule.forRootAsync({ useFactory: async () => options })
  @Module({ imports: [ScheduleModule.forRoot({ cronJobs }), TerminusModule, conclave], providers })
  class Root {}
  const quiet = { logger: false, abortOnError: false } as const
  // NestJS declares its options as a class, and takes any object.
  const nest = await NestFactory.createApplicationContext(Root, quiet)
  onTestFinished(() => nest.close())
  return nest
}

describe('ConclaveModule', () => {
  test('provides the app, and closes it and its peer at the shutdown', async () => {
    await using group = await ensemble({ peers: 1 })
    const peer = group.peer(1)
    const nest = await startNest({ options: { path: '/billing', peer } })
    const app = nest.get(App)
    expect(await app.lock('invoice', () => 'locked')).toBe('locked')
    await nest.close()

    expect(app.health().state).toBe('closed')
    await expect(peer.session()).rejects.toMatchObject({ code: 'PEER_CLOSED' })
  })

  test('the health check is up with a session, and degraded without a quorum', async () => {
    await using group = await ensemble()
    const nest = await startNest({ options: { path: '/billing', source: group.peer(1) } })
    await nest.get(App).ready()
    const health = nest.get(HealthCheckService)
    const check = () => health.check([() => nest.get(ConclaveHealth).check()])
    expect(await check()).toMatchObject({ status: 'ok', info: { conclave: { status: 'up' } } })
    group.crash(2)
    group.crash(3)
    await group.advance(20_000)

    expect(await check()).toMatchObject({ status: 'degraded' })
  })

  test('the health check names a job that fails, whatever it throws, and stays up', async () => {
    await using group = await ensemble({ peers: 1 })
    const join = { clock: group.clock, onError: () => undefined }
    const nest = await startNest({ options: { path: '/billing', source: group.peer(1), join } })
    const nothing: unknown = null
    nest.get(App).schedule('report', { everyMs: 1_000 }, () => {
      throw nothing
    })
    await group.advance(1_500)

    expect(nest.get(ConclaveHealth).check()).toEqual({
      conclave: { status: 'up', state: 'connected', message: 'schedule report is failing' },
    })
  })

  test("the health check shows neither a job's id and error, nor the name of a stuck lock", async () => {
    await using group = await ensemble({ peers: 1 })
    const join = { clock: group.clock, onError: () => undefined }
    const nest = await startNest({ options: { path: '/billing', source: group.peer(1), join } })
    const app = nest.get(App)
    const messageNow = () => nest.get(ConclaveHealth).check()['conclave']?.message
    const held = await app.acquire('reset/ada')
    const waiting = app.lock('reset/ada', () => undefined)
    await group.advance(70_000)
    expect(messageNow()).toBe('a call or task is stuck (TIMEOUT)')
    await Promise.all([held.release(), waiting])

    const mails = app.queue('mails')
    mails.work(() => Promise.reject(new Error('ada is unknown')), { retry: { attempts: 1 } })
    await mails.add({}, { id: 'reset-token' })
    await group.advance(1_000)
    expect(messageNow()).toBe('queue mails is failing (JOB_FAILED)')
  })
})

describe('@Once()', () => {
  test('one of two processes runs each scheduled time', async () => {
    // Not a test ensemble, whose time runs ahead of that of the jobs.
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    let runCount = 0
    const enough = signal()
    class Reports {
      @Cron('* * * * * *', { name: 'report' })
      @Once()
      run(): void {
        runCount += 1
        if (runCount === 2) enough.send()
      }
    }
    Injectable()(Reports)
    const start = (): Promise<INestApplicationContext> =>
      startNest({ options: { path: '/billing', source: peer }, providers: [Reports] })
    const both = await Promise.all([start(), start()])
    await enough.sent
    await Promise.all(both.map((nest) => nest.close()))
    const session = await peer.session()

    expect(await session.children('/billing/fires')).toHaveLength(runCount)
  })

  test('a process that starts runs the time that was missed, once', async () => {
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    const runs: string[] = []
    const start = (cronTime: string): Promise<INestApplicationContext> => {
      class Reports {
        @Cron(cronTime, { name: 'missed' })
        @Once()
        missed(): void {
          runs.push('missed')
        }

        @Cron('0 0 1 1 *', { name: 'new' })
        @Once()
        new(): void {
          runs.push('new')
        }
      }
      return startNest({ options: { path: '/billing', source: peer }, providers: [Reports] })
    }
    const session = await peer.session()
    const read = async (): Promise<string> =>
      Buffer.from((await session.find('/billing/timers/missed'))?.data ?? []).toString()
    const first = await start('0 0 1 1 *')
    await expect.poll(read).toContain('0 0 1 1 *')
    await first.close()
    // The job has existed since 1970, and no process ran at New Year.
    await session.set('/billing/timers/missed', (await read()).replace(/^\d+/, '0'))
    await Promise.all([start('0 0 1 1 *'), start('0 0 1 1 *')])
    await expect.poll(() => runs).toEqual(['missed'])

    // The earlier times of a changed schedule are not missed.
    const changed = await start('0 0 2 1 *')
    await expect.poll(read).toContain('0 0 2 1 *')
    await changed.close()
    expect([runs, await session.children('/billing/fires')]).toEqual([
      ['missed'],
      [expect.any(String)],
    ])
  })

  test('a job runs although another decorator wraps its method', async () => {
    await using group = await ensemble({ peers: 1 })
    const wrapped: MethodDecorator = (_target, _key, descriptor: PropertyDescriptor) => {
      const inner = descriptor.value as () => unknown
      descriptor.value = function (this: object): unknown {
        return inner.call(this)
      }
    }
    class Reports {
      @Cron('0 3 * * *', { name: 'report', disabled: true })
      @wrapped
      @Once()
      run(): unknown {
        return 'sent'
      }
    }
    class LateReports extends Reports {}
    const options = { path: '/billing', source: group.peer(1) }
    const nest = await startNest({ options, providers: [LateReports] })

    expect(await nest.get(LateReports).run()).toBe('sent')
  })

  test('with options repeats a failed run, can be run now, and may finish at the shutdown', async () => {
    await using group = await ensemble({ peers: 1 })
    const steps: string[] = []
    class Reports {
      @Cron('15 23 * * *', { name: 'report', timeZone: 'Europe/Berlin' })
      @Once({ retry: { attempts: 3 }, maxRunMs: 600_000 })
      async run(run?: JobRun): Promise<void> {
        steps.push(`${run?.plannedAt.toISOString().slice(11, 16)} #${run?.attempt}`)
        if (steps.length === 1) throw new Error('no paper')
        await group.clock.sleep(1_000, run?.signal)
        steps.push('sent')
      }
    }
    const join = { clock: group.clock, onError: () => undefined }
    const options = { path: '/billing', source: group.peer(1), join }
    const nest = await startNest({ options, providers: [Reports] })
    await nest.get(Reports).run()
    await group.advance(105_000)
    await nest.get(ConclaveJobs).get('report').runNow()
    await group.until(() => steps.length === 4)
    await nest.close()

    expect(steps).toEqual(['22:15 #1', '22:15 #2', 'sent', '22:15 #1', 'sent'])
    expect(() => nest.get(ConclaveJobs).get('other')).toThrow('there is no job "other"')
  })

  test('without options gets the grace of the shutdown', async () => {
    await using group = await ensemble({ peers: 1 })
    const steps: string[] = []
    class Reports {
      @Cron('0 3 * * *', { name: 'report' })
      @Once()
      async run(): Promise<void> {
        steps.push('begun')
        await group.clock.sleep(2_000)
        steps.push('sent')
      }
    }
    const options = {
      path: '/billing',
      source: group.peer(1),
      join: { clock: group.clock },
    }
    const nest = await startNest({ options, providers: [Reports] })
    void nest.get(Reports).run()
    await group.until(() => steps.length > 0)
    await nest.close()

    expect(steps).toEqual(['begun', 'sent'])
  })

  test('with options leaves a time to a process without them that has taken it', async () => {
    await using group = await ensemble({ peers: 1 })
    class Reports {
      @Cron('21 13 22 * * *', { name: 'report', timeZone: 'UTC' })
      @Once({})
      run(): void {
        expect.unreachable()
      }
    }
    const session = await group.peer(1).session()
    await session.create('/billing/fires/report:2023-11-14T22:13:21.000Z', '', { parents: true })
    const options = { path: '/billing', source: group.peer(1), join: { clock: group.clock } }
    const nest = await startNest({ options, providers: [Reports] })
    await group.advance(2_000)

    expect(await nest.get(ConclaveJobs).get('report').lastRun()).toMatchObject({ state: 'done' })
  })

  test('with options reads the days as NestJS does, and obeys cronJobs: false', async () => {
    await using group = await ensemble({ peers: 1 })
    const join = { clock: group.clock }
    const start = (path: string, cronTime: string, cronJobs = true) => {
      class Invoices {
        @Cron(cronTime, { name: 'invoices', timeZone: 'UTC' })
        @Once({})
        send(): void {}
      }
      Injectable()(Invoices)
      return startNest({
        options: { path, source: group.peer(1), join },
        providers: [Invoices],
        cronJobs,
      })
    }
    const nextOf = async (path: string, cronTime: string) =>
      (
        await (await start(path, cronTime)).get(ConclaveJobs).get('invoices').nextRun()
      )?.toISOString()

    // The clock begins on Tuesday, 14 November 2023.
    expect(await nextOf('/a', '0 3 20 * 0-6')).toBe('2023-11-20T03:00:00.000Z')
    expect(await nextOf('/b', '0 0 3 1-31 * sat')).toBe('2023-11-18T03:00:00.000Z')
    expect(await nextOf('/c', '@weekends')).toBe('2023-11-18T00:00:00.000Z')
    const web = await start('/d', '* * * * * *', false)
    expect(() => web.get(ConclaveJobs).get('invoices')).toThrow('there is no job')
  })

  test('waitForCompletion skips a time while another process runs the job', async () => {
    await using group = await ensemble({ peers: 1 })
    const runs: string[] = []
    const start = async (cronTime: string, work: () => Promise<void>) => {
      class Syncs {
        @Cron(cronTime, { name: 'sync', waitForCompletion: true })
        @Once()
        run(): Promise<void> {
          runs.push(cronTime)
          return work()
        }
      }
      Injectable()(Syncs)
      const options = { path: '/billing', source: group.peer(1) }
      return (await startNest({ options, providers: [Syncs] })).get(Syncs)
    }
    // A direct call counts for the last scheduled time, which differs between these.
    const second = await start('0 0 2 1 *', () => Promise.resolve())
    await (await start('0 0 1 1 *', () => second.run())).run()

    expect(runs).toEqual(['0 0 1 1 *'])
  })

  test('a job in a request-scoped provider fails the start', async () => {
    await using group = await ensemble({ peers: 1 })
    class Reminders {
      @Cron('0 3 * * *', { name: 'reminders' })
      @Once({})
      send(): void {}
    }
    Injectable({ scope: Scope.REQUEST })(Reminders)
    const options = { path: '/billing', source: group.peer(1) }

    await expect(startNest({ options, providers: [Reminders] })).rejects.toThrow('request-scoped')
  })

  test('initialDelay beside options fails the start', async () => {
    await using group = await ensemble({ peers: 1 })
    class Reminders {
      @Cron('0 3 * * *', { name: 'reminders', initialDelay: 5_000 })
      @Once({})
      send(): void {}
    }
    const options = { path: '/billing', source: group.peer(1) }

    await expect(startNest({ options, providers: [Reminders] })).rejects.toThrow(
      'initialDelay 5000',
    )
  })

  test('a job without a name fails the start', async () => {
    await using group = await ensemble({ peers: 1 })
    class Reports {
      @Cron('* * * * * *')
      @Once()
      run(): void {
        expect.unreachable()
      }
    }
    const options = { path: '/billing', source: group.peer(1) }

    await expect(startNest({ options, providers: [Reports] })).rejects.toThrow(
      /give the job a name/,
    )
  })

  test.each([
    ['0 3 * * *', 'UTC', '2026-12-19T03:00:00.000Z', 86_400_000],
    ['0 0 29 2 *', 'UTC', '2024-02-29T00:00:00.000Z', 1_461 * 86_400_000],
    ['*/10 * * * * *', 'UTC', '2026-12-19T03:00:10.000Z', 10_000],
    // The clocks go back from midnight at this moment.
    ['*/30 * * * *', 'America/Santiago', '2024-04-07T03:00:00.000Z', 3_600_000],
  ])(
    'the fire of %s in %s is the same however late it is',
    async (plan, timeZone, planned, periodMs) => {
      await using group = await ensemble({ peers: 1 })
      class Reports {
        @Cron(plan, { name: 'report', disabled: true, timeZone })
        run(): void {
          expect.unreachable()
        }
      }
      const options = { path: '/billing', source: group.peer(1) }
      const nest = await startNest({ options, providers: [Reports] })
      const job = nest.get(SchedulerRegistry).getCronJob('report')
      const plannedMs = Date.parse(planned)

      for (const lateMs of [0, 1, 999, 9_999, periodMs - 1]) {
        expect(scheduledFire(job, plannedMs + lateMs)).toEqual({ plannedMs, periodMs })
      }
    },
  )
})
