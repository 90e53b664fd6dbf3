/** Workflows of many tenants, added in transactions of which a tenth roll back, through rollouts, kills and an outage of the database. */
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { QueueCounts } from 'conclave/recipes'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { suffer } from '../harness/faults.ts'
import { patienceMs, withBuiltPackage, type Fleet } from '../harness/fleet.ts'
import type { StepsOf } from '../harness/program.ts'
import { role } from '../harness/storage/database.ts'
import { bucketName } from '../harness/storage/vendor.ts'
import { releasedProgram } from '../released-program.ts'
import type { Extent } from './faults.ts'

const program = 'test/system/acceptance/queue/ordering-replica.ts'
/** A job that was running at two kills waits for five minutes. */
const drainMs = 600_000

const schema = `SET ROLE ${role};
  CREATE SEQUENCE numbers;
  CREATE TABLE orders (id int PRIMARY KEY, job text, found boolean);
  CREATE INDEX ON orders (id) WHERE found IS NULL;
  CREATE TABLE effects (id int, step text, value text, job text, ms float8)`

interface Effect {
  readonly id: number
  readonly step: string
  readonly value: string
  readonly job: string
  readonly ms: number
}

export const workflows: StepsOf<Extent> = async (fleet, say, { jobCount }) => {
  const { postgres } = fleet.server
  await postgres.query(schema, bucketName)
  fleet.program = withBuiltPackage(program)
  fleet.workloads = ['numbers']
  await fleet.start(2)
  const webhook = await startWebhook(fleet)

  const kill = (victim: 'leader' | 'follower') => () =>
    suffer(fleet, { name: 'is killed, and replaced', role: victim, durationMs: 0 }, say)
  const outage = async (): Promise<void> => {
    await postgres.stop('SIGQUIT')
    await sleep(20_000)
    await postgres.start()
  }
  const replaceOldest = async (): Promise<void> => fleet.stop(fleet.ids.slice(0, 1))
  const faults = [replaceOldest, replaceOldest, kill('leader'), outage, kill('follower')]
  const share = jobCount / 10 / faults.length
  for (const [at, fault] of faults.entries()) {
    if (fault === replaceOldest) await fleet.start()
    await fleet.settled()
    await orderUpTo(fleet, (at + 1) * share, (at + 0.3) * share)
    await fault()
    await orderUpTo(fleet, (at + 1) * share)
  }

  await fleet.written()
  await untilAllEnded(fleet, webhook)
  say((await verdict(fleet)).summary)
}

/** A pair rolls from the last release to this version and back, while workflows run steps, sleep, and wait for signals. */
export const upgrade: StepsOf<Extent> = async (fleet, say, { jobCount }) => {
  const { history, server } = fleet
  await server.postgres.query(schema, bucketName)
  const released = fileURLToPath(await releasedProgram(program))
  fleet.program = released
  fleet.workloads = ['numbers']
  fleet.variables = { ...fleet.variables, LONG_SLEEP_MS: '30000' }
  await fleet.start(2)
  let webhook = await startWebhook(fleet)

  const share = jobCount / 80
  let last = 0
  const rollouts = {
    [`from ${lastRelease}`]: withBuiltPackage(program),
    [`back to ${lastRelease}`]: released,
  }
  for (const [name, next] of Object.entries(rollouts)) {
    await fleet.settled()
    // The first orders are approved, most of them before they wait. The others get their signals after the rollout.
    await orderUpTo(fleet, (last += share))
    await until('the orders are approved', () => areAllApproved(fleet), patienceMs)
    await fleet.stop([webhook])
    await orderUpTo(fleet, (last += share))
    const { sleeping, awaitingSignal } = await onceSuspended(fleet, share / 2)

    const old = fleet.ids
    fleet.program = next
    for (const id of old) {
      await fleet.start()
      await orderUpTo(fleet, (last += share), last - share / 2)
      await fleet.stop([id])
      await orderUpTo(fleet, last)
    }
    webhook = await startWebhook(fleet)
    await untilAllEnded(fleet, webhook)

    const ordersOf = (step: string, ids: readonly number[]): Set<number> =>
      new Set(
        history
          .of('step')
          .flatMap((one) => (one.name === step && ids.includes(one.id) ? [one.order] : [])),
      )
    const { size } = ordersOf('charge', old).intersection(ordersOf('ship', fleet.ids))
    assert.ok(size >= awaitingSignal, 'workflows have changed the version')
    say(
      `${name}: ${sleeping} workflows slept and ${awaitingSignal} waited at the start; ${size} have begun in one version, and ended in the other`,
    )
  }
  const { summary, repeatCount } = await verdict(fleet)
  assert.equal(repeatCount, 0, 'steps have run twice without a fault')
  say(summary)
}

/** Starts the client that approves the orders, and returns its id. */
async function startWebhook(fleet: Fleet): Promise<number> {
  const { id } = fleet.startClient()
  await fleet.written([id])
  return id
}

function countsOf(fleet: Fleet, id: number): Promise<QueueCounts> {
  return fleet.ask(id, 'counts', patienceMs)
}

/** Returns the counts once workflows sleep, and this many wait for a signal. */
async function onceSuspended(fleet: Fleet, waitingCount: number): Promise<QueueCounts> {
  const counts = (): Promise<QueueCounts> => countsOf(fleet, fleet.ids[0]!)
  const areSuspended = async (): Promise<boolean> => {
    await sleep(250)
    const { sleeping, awaitingSignal } = await counts()
    return sleeping > 0 && awaitingSignal >= waitingCount
  }
  await until('workflows sleep and wait', areSuspended, patienceMs)
  return counts()
}

async function areAllApproved({ server: { postgres } }: Fleet): Promise<boolean> {
  await sleep(1_000)
  const [open] = await postgres.query('SELECT FROM orders WHERE found IS NULL', bucketName)
  const lost = await postgres.query('SELECT id FROM orders WHERE NOT found', bucketName)
  assert.deepEqual(lost, [], 'a signal has not found the job of a committed order')
  return open === undefined
}

async function untilAllEnded(fleet: Fleet, webhook: number): Promise<void> {
  const isOver = async (): Promise<boolean> => {
    const areApproved = await areAllApproved(fleet)
    const counts = await countsOf(fleet, webhook)
    assert.equal(counts.failed, 0, 'jobs have failed')
    return areApproved && counts.waiting + counts.delayed + counts.running === 0
  }
  await until('all workflows have ended', isOver, drainMs)
}

/** Lets the replicas place orders up to a number, and waits until they have reached `awaited`. */
async function orderUpTo(fleet: Fleet, last: number, awaited = last): Promise<void> {
  await Promise.all(fleet.ids.map((id) => fleet.ask(id, ['orderUpTo', last], patienceMs)))
  const isReached = async (): Promise<boolean> => {
    await sleep(50)
    const reached = `SELECT FROM numbers WHERE last_value >= ${awaited}`
    return (await fleet.server.postgres.query(reached, bucketName)).length > 0
  }
  await until(`order ${awaited} is placed`, isReached, 2 * patienceMs)
}

/** Throws unless exactly the committed orders are shipped, each by one job, and no step has run again after it was saved. */
async function verdict({
  server: { postgres },
  history,
}: Fleet): Promise<{ summary: string; repeatCount: number }> {
  const orders = await postgres.query<{ id: number; job: string }>('TABLE orders', bucketName)
  const effects = await postgres.query<Effect>('TABLE effects', bucketName)
  const jobs = new Map(orders.map(({ id, job }) => [id, job]))
  const strays = effects.filter(({ id, job }) => jobs.get(id) !== job)
  assert.deepEqual(strays, [], 'steps have run for orders that were rolled back, or in another job')
  const shipped = new Set(effects.filter(({ step }) => step === 'ship').map(({ id }) => id))
  assert.deepEqual([...new Set(jobs.keys()).difference(shipped)], [], 'orders were not shipped')

  const saved = Map.groupBy(history.of('step'), ({ order, name }) => `${order} ${name}`)
  const changed = saved.values().filter((all) => all.some(({ value }) => value !== all[0]!.value))
  assert.deepEqual([...changed], [], 'a step has returned two results')
  const late = effects.filter(
    ({ id, step, ms }) => ms > (saved.get(`${id} ${step}`)?.[0]!.atMs ?? Infinity),
  )
  assert.deepEqual(late, [], 'saved steps have run again')
  const repeatCount = effects.length - 2 * orders.length
  const summary =
    `exactly the ${orders.length} committed orders are shipped; no saved step has run again, ` +
    `and ${repeatCount} that a fault had interrupted have`
  return { summary, repeatCount }
}
