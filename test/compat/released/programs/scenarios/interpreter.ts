/** Runs a scenario in the test kit, and returns what its user can observe. It is bundled with the sources of each version. */
import { join, type App, type PlanRun } from 'conclave/recipes'
import { codeOf, ignore, observed, type Observations, type Observer } from '../observer.ts'
import type { Scenario, SharedSchedules, Standby } from './program.ts'
import { useStores } from './stores.ts'

type Apps = readonly [App, App]

export function interpret(scenario: Scenario, seed: number): Promise<Observations> {
  return observed(seed, async (observer) => {
    const start = (id: string, peer: number): Promise<App> => {
      // Which process runs a schedule, and so reports its errors, is left to chance.
      const onError = (error: unknown): void =>
        scenario.type === 'schedules'
          ? undefined
          : observer.record(id, `onError ${codeOf(error)}`, 'called')
      return join(observer.group.peer(peer), '/shop', observer.optionsOf(id, onError))
    }
    const apps = [await start('first', 1), await start('second', 2)] as const
    if (scenario.type === 'schedules') return shareSchedules(scenario, apps, observer)
    if (scenario.type === 'standby') await standBy(scenario, apps, observer)
    else await useStores(scenario, apps, observer)
    for (const app of apps) observer.recordHealth(app)
  })
}

/** Observes when the first, a quarter and all of the tenants have been served since the outage began. */
async function shareSchedules(
  program: SharedSchedules,
  apps: Apps,
  observer: Observer,
): Promise<void> {
  const { concurrency, attempts, tenantCount, runMs, exportMs, outageMs } = program
  const { clock } = observer.group
  const fromMs = Math.ceil((observer.startMs + 6_000) / 5_000) * 5_000
  const served = new Set<string>()
  const run = async (app: App, { key, signal }: PlanRun): Promise<void> => {
    if (program.isOneBroken && app.id === 'second') throw new Error('no credentials')
    if (key === 'export') return clock.sleep(exportMs ?? 0, signal)
    const sinceMs = clock.now() - fromMs
    if (sinceMs >= 0 && sinceMs < outageMs) throw new Error('the database is away')
    await clock.sleep(runMs)
    if (sinceMs >= 0) served.add(key)
    const shares = { one: 1, 'a quarter': tenantCount / 4, all: tenantCount }
    for (const [share, count] of Object.entries(shares))
      if (served.size >= count) observer.record(share, 'served', true)
  }
  const options = { concurrency, retry: { attempts, backoffMs: 1_000, maxBackoffMs: 1_000 } }
  const [schedules] = apps.map((app) => app.schedules('work', (one) => run(app, one), options))
  if (exportMs !== undefined) await schedules!.set('export', new Date(observer.startMs))
  await observer.until(1_000)
  const when = program.isRepeating ? { everyMs: 5_000 } : new Date(fromMs)
  for (let tenant = 0; tenant < tenantCount; tenant += 1)
    await schedules!.set(`tenant-${tenant}`, when)
  await observer.until(fromMs - observer.startMs + 25_000)
  for (const app of apps) observer.record(app.id, 'ok', app.health().ok)
}

async function standBy(
  { holds, asks, holdMs }: Standby,
  [active, standby]: Apps,
  observer: Observer,
): Promise<void> {
  const hold = (): Promise<void> => observer.until(holdMs)
  const holding =
    holds === 'acquire' || holds === 'tryAcquire'
      ? active[holds]('poller').then((held) => hold().then(() => held?.release()))
      : active[holds]('poller', hold)
  holding.catch(ignore)
  for (let atMs = 0; atMs < 90_000; atMs += 10_000) {
    await observer.until(atMs)
    const asking =
      asks === 'tryAcquire'
        ? standby.tryAcquire('poller').then((held) => held?.release().then(() => 'held'))
        : standby[asks]('poller', () => 'held', { timeoutMs: 2_000 })
    await observer.observe('second', `${asks} at ${atMs}`, asking)
  }
}
