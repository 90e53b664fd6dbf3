/**
 * Many rollouts of a service on PostgreSQL that has requests, sessions, a lock and a job of 10 s, and no option for its
 * shutdown. No request that a replica has accepted may fail, and each run must finish exactly once. Every other
 * generation is process 1 of a PID namespace, as in Docker, which needs the right to use `unshare`.
 */
import assert from 'node:assert/strict'
import type { Project } from '../../../package/install/project.ts'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { httpClient } from './clients.ts'
import { assertNothingLost, Replica } from './replica.ts'
import { written } from './services.ts'

/** The time after which Kubernetes kills. */
const maxStopMs = 30_000
const starvedMs = 20_000

const program = `
  import { setTimeout as sleep } from 'node:timers/promises'
  import { join } from 'conclave/recipes'
  import { expressSessionStore } from 'conclave/stores'
  import express from 'express'
  import session from 'express-session'

  const app = await join(options, '/shop')
  app.schedule('report', { everyMs: 12_000 }, async ({ plannedAt, signal }) => {
    console.log('run begins', plannedAt.toISOString())
    await sleep(10_000, undefined, { signal })
    await app.counter('reports').add(1)
    console.log('run ends', plannedAt.toISOString())
  })
  const store = expressSessionStore(session, app, 'sessions')
  const server = express()
    .use(session({ store, secret: SECRET, resave: false, saveUninitialized: false }))
    .get('/login', (request, response) => response.send((request.session.user = 'ada')))
    .get('/pay', async (request, response) => {
      if (request.session.user !== 'ada') return response.sendStatus(401)
      request.session.lastUrl = request.url
      const payment = await pay(app, request.url)
      response.send(await app.lock('till', () => payment))
    })
    .listen(port, '127.0.0.1')`

/** The handler from the manual of Express. The process then ends because its event loop is empty. */
const handler = `
  process.on('SIGTERM', () => server.close(() => console.log('HTTP server closed')))`

/** The replicas of one service, past and present. */
class Service {
  readonly all: Replica[] = []
  readonly stopsMs: number[] = []
  readonly #file: string
  readonly #url: string
  readonly #hasHandler: boolean
  readonly #loads: Promise<void>[] = []
  /** The one login, which must outlast all rollouts. */
  #cookie = ''

  constructor(file: string, url: string, hasHandler: boolean) {
    this.#hasHandler = hasHandler
    this.#file = file
    this.#url = url
  }

  /** The replica gets a tenth of a CPU for its first `starvedMs`. */
  async start(isProcessOne: boolean, starvedMs = 0): Promise<Replica> {
    const [port = 0, peerPort] = await freePorts(2)
    const ENSEMBLE = `${this.#url}?conclave.address=127.0.0.1:${peerPort}`
    const clientOf = () => httpClient(port, () => ({ cookie: this.#cookie }))
    const replica = new Replica(this.#file, port, { ENSEMBLE }, clientOf, isProcessOne)
    this.all.push(replica)
    this.#loads.push(replica.starve(starvedMs))
    await until('the user has logged in', async () => {
      this.#cookie ||= await fetch(`http://127.0.0.1:${port}/login`).then(cookieOf, () => '')
      return this.#cookie !== ''
    })
    await until('a new replica serves', async () => (await replica.pay(0)) !== undefined)
    this.#loads.push(replica.load([200, 450, 900]))
    return replica
  }

  async stop(replica: Replica): Promise<void> {
    const signalledMs = nowMs()
    replica.terminate()
    const late = setTimeout(() => void replica.process.kill(), maxStopMs)
    const end = await replica.process.ended
    clearTimeout(late)
    this.stopsMs.push(nowMs() - signalledMs)
    const bySignal = replica.isProcessOne ? 143 : 'SIGTERM'
    assert.equal(end, this.#hasHandler ? 0 : bySignal, replica.log)
    assert.doesNotMatch(
      replica.log,
      /CONCLAVE_(CLOSE_FAILED|NO_HANDOVER|BACKUP_FAILED|WORK_FAILED)/,
    )
  }

  async kill(): Promise<void> {
    await Promise.all([...this.all.map((one) => one.process.kill()), ...this.#loads])
  }
}

async function cookieOf(response: Response): Promise<string> {
  await response.text()
  return response.headers.get('set-cookie')?.split(';')[0] ?? ''
}

/** Returns the scheduled times of the lines in this text that begin with `prefix`, in order. */
function timesAfter(prefix: string, text: string): string[] {
  const lines = text.split('\n').filter((line) => line.startsWith(prefix))
  return lines.map((line) => line.slice(prefix.length)).sort()
}

async function rollOut(
  service: Service,
  replicaCount: number,
  rolloutCount: number,
): Promise<string> {
  const running: Replica[] = []
  while (running.length < replicaCount) running.push(await service.start(false))
  for (let rollout = 0; rollout < rolloutCount; rollout += 1) {
    const isProcessOne = rollout % 2 === 0
    // Some platforms start a replica before they stop its predecessor, and others afterwards.
    const startsFirst = rollout % 4 < 2
    for (const old of running.splice(0)) {
      await sleep(1_000 + 500 * (rollout % 5))
      if (startsFirst) running.push(await service.start(isProcessOne))
      await service.stop(old)
      if (!startsFirst) running.push(await service.start(isProcessOne))
    }
    assertNothingLost(service.all)
  }
  for (const replica of running) await service.stop(replica)

  const { all, stopsMs } = service
  assertNothingLost(all)
  const log = all.map((one) => one.log).join('')
  const begun = timesAfter('run begins ', log)
  assert.deepEqual(timesAfter('run ends ', log), begun, 'a run has not finished')
  assert.equal(new Set(begun).size, begun.length, 'a run was repeated')
  const metCount = all.filter((one) => /CONCLAVE_STOPPING.*schedule report/.test(one.log)).length
  assert.ok(metCount > 0, 'no stop has met a run')
  const count = (when: 'before' | 'after'): number =>
    all.reduce((sum, { answered }) => sum + answered[when], 0)
  const codes = new Set(log.match(/(?<=\[)CONCLAVE_\w+/g))
  return `${rolloutCount} rollouts; ${count('before') + count('after')} requests, ${count('after')} of them during a drain, none cut; ${begun.length} runs, each finished once; ${metCount} of ${stopsMs.length} stops waited for a run, and the longest took ${Math.round(Math.max(...stopsMs))} ms; warnings: ${[...codes].join(' ')}`
}

/** Replaces each replica of a pair by one that is short of CPU at first, as while its framework boots. The old one stays for that time. */
async function rollOutStarved(service: Service): Promise<string> {
  const old = [await service.start(false), await service.start(false)]
  for (const replica of old) {
    await Promise.all([service.start(false, starvedMs), sleep(starvedMs)])
    await service.stop(replica)
  }
  await sleep(3_000)
  const { all } = service
  assertNothingLost(all)
  const count = all.reduce((sum, { answered }) => sum + answered.before + answered.after, 0)
  const codes = new Set(all.flatMap(({ log }) => log.match(/(?<=\[)CONCLAVE_\w+/g) ?? []))
  return `${count} requests, none cut; warnings: ${[...codes].join(' ')}`
}

export async function rollOutWithStarvedReplicas(
  project: Project,
  say: (line: string) => void,
): Promise<void> {
  const file = await written(project, ['express', 'express-session', 'pg'], program)
  const postgres = await startPostgres()
  const service = new Service(file, postgres.address, false)
  try {
    say(await rollOutStarved(service))
  } catch (error) {
    for (const { log } of service.all) console.log(log)
    throw error
  } finally {
    await service.kill()
    await postgres.close()
  }
}

/** Runs a service of one replica and one of two, side by side. With a signal handler, runs only the latter. */
export async function rollOutWithoutOptions(
  project: Project,
  rolloutCount: number,
  say: (line: string) => void,
  hasHandler = false,
): Promise<void> {
  const file = await written(
    project,
    ['express', 'express-session', 'pg'],
    hasHandler ? program + handler : program,
  )
  const postgres = await startPostgres()
  const rollOutOf = async (replicaCount: number): Promise<void> => {
    await postgres.query(`CREATE DATABASE shop${replicaCount}`)
    const service = new Service(
      file,
      postgres.address.replace(/postgres$/, `shop${replicaCount}`),
      hasHandler,
    )
    try {
      say(`${replicaCount} at a time: ${await rollOut(service, replicaCount, rolloutCount)}`)
    } catch (error) {
      for (const { log } of service.all.slice(-4)) console.log(log)
      throw error
    } finally {
      await service.kill()
    }
  }
  const results = await Promise.allSettled((hasHandler ? [2] : [1, 2]).map(rollOutOf))
  await postgres.close()
  const errors = results.flatMap((one): unknown[] =>
    one.status === 'rejected' ? [one.reason] : [],
  )
  if (errors.length > 0) throw new AggregateError(errors, errors.map(String).join('\n'))
}
