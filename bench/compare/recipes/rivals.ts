/** The systems whose recipes are compared, each with its servers and the processes of its callers. */
import { execFile } from 'node:child_process'
import { mkdirSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { javaCommand } from '../../../test/compat/programs.ts'
import { modeOf } from '../../../test/support/processes/apache-zookeeper.ts'
import { Ensemble, type Member } from '../../../test/support/processes/ensemble.ts'
import { ServiceProcess, type Launch } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { portsOf } from '../lines/contenders.ts'
import type { Turn } from '../load/requests.ts'
import type { CompareOptions } from '../options.ts'
import { findEtcd } from '../systems/etcd.ts'
import { releasedLaunch, releasedName } from '../systems/last-release.ts'
import { startDurablePostgres, startPair } from '../systems/pair.ts'
import { requireProgram, type System } from '../systems/system.ts'
import { findZooKeeper } from '../systems/zookeeper.ts'
import type { Call } from './callers.ts'
import type { ConclaveRequest } from './conclave-callers.ts'
import type { PostgresRequest } from './postgres-callers.ts'
import type { RedisRequest } from './redis-callers.ts'

/** Processes with this many callers each. A single process is not at the leader. */
export interface Shape {
  readonly operation: Call
  readonly processes: 1 | 3
  readonly callers: number
  readonly perSecond?: number | undefined
}

export interface Rival {
  /** As in the table. */
  readonly name: string
  /** The calls that it has; `undefined` for all. */
  readonly calls?: readonly Call[] | undefined
  /** Returns the turn of each process. For calls that send the time, its percentiles are those of the time until another one sees it. */
  run(shape: Shape, seconds: number): Promise<readonly Turn[]>
}

/** Starts a system, and adds what must be ended to `endings`. Throws `MissingProgram`. */
export type StartRivals = (
  endings: (() => Promise<unknown>)[],
  options: CompareOptions,
) => Promise<{
  readonly about: string
  readonly rivals: readonly Rival[]
}>

type Callers = { ask<T>(request: never): Promise<T> }

const locks: readonly Call[] = [
  'lock-new',
  'lock-work',
  'lock-mixed',
  'lock-reused',
  'lock-contended',
  'try-lock',
]
const sharedData: readonly Call[] = ['counter', 'set', 'announce']
const realTime: readonly Call[] = [
  'publish',
  'publish-time',
  'map-get',
  'map-get-many',
  'cache-get',
  'map-set',
  'map-increment',
  'map-keys',
  'keyv-set',
  'keyv-get',
  'keyv-get-local',
  'limit-allowed',
  'limit-refused',
  'limit-keys',
  'route-limited',
  'route-plain',
  'route-session',
  'route-rolling',
  'session-get',
  'session-get-local',
]

/** Returns a rival with processes of Node. `ordered` returns them with the leader's first. */
function nodeRival(
  name: string,
  ordered: () => Promise<readonly Callers[]>,
  calls?: readonly Call[],
): Rival {
  const run: Rival['run'] = async ({ operation, processes, callers, perSecond }, seconds) => {
    const isTimed = operation === 'announce' || operation === 'publish-time'
    const all = await ordered()
    const seen = (): Promise<object> | undefined => all.at(-1)?.ask({ type: 'seen' } as never)
    if (isTimed) await seen()
    const request = { type: 'run', operation, outstanding: callers, seconds, perSecond } as never
    const turns = await Promise.all(
      (processes === 1 ? all.slice(1, 2) : all).map((one) => one.ask<Turn>(request)),
    )
    const delays = isTimed ? await seen() : undefined
    return turns.map((turn) => ({ ...turn, ...delays }))
  }
  return { name, calls, run }
}

const script = 'compare/recipes/conclave-callers.ts'

/** Starts three services with a peer each. Returns their members, with the leader first. */
async function startServices(
  type: 'open' | 'share',
  launch: Launch,
  endings: (() => Promise<unknown>)[],
): Promise<() => Promise<readonly Member<ConclaveRequest>[]>> {
  const ensemble = await Ensemble.start<ConclaveRequest>({
    parent: benchDirectory(),
    launch: () => launch,
    started: (member) =>
      member.ask({ type, options: { ...member.options, zookeeper: { port: member.clientPort } } }),
    leads: async ({ clientPort }) => (await modeOf(clientPort)) === 'leader',
  })
  endings.push(() => ensemble.end())
  return async () => {
    const { members } = ensemble
    const leader = members.indexOf(await ensemble.leader())
    return [...members.slice(leader), ...members.slice(0, leader)]
  }
}

/** Starts an ensemble for `open()`, and three more processes that connect to it. Returns both, with the leader's first. */
async function startWithGuests(
  launch: Launch,
  endings: (() => Promise<unknown>)[],
): Promise<Record<'hosts' | 'guests', () => Promise<readonly Callers[]>>> {
  const hosts = await startServices('open', launch, endings)
  const guests = new Map<Callers, Callers>()
  for (const member of await hosts()) {
    const guest = new ServiceProcess<ConclaveRequest>(launch)
    endings.push(() => guest.kill())
    await guest.ask({ type: 'connect', port: member.clientPort })
    guests.set(member, guest)
  }
  return { hosts, guests: async () => (await hosts()).map((one) => guests.get(one) as Callers) }
}

const startConclave: StartRivals = async (endings, { released, without, replicas }) => {
  const launch = await benchLaunch(script)
  const old = released ? await releasedLaunch(script) : undefined
  const start = async (prefix: string, program: Launch): Promise<Rival> => {
    if (replicas === 3)
      return nodeRival(`${prefix}share()`, await startServices('share', program, endings))
    const pair = await startPair<ConclaveRequest>(
      program,
      (options) => ({ type: 'join', options }),
      endings,
    )
    return nodeRival(`${prefix}Conclave`, () => Promise.resolve(pair))
  }
  const rivals = [await start('', launch)]
  if (old !== undefined) rivals.push(await start(`${releasedName} `, old))
  if (!without.includes('open()') || !without.includes('zk://')) {
    const { hosts, guests } = await startWithGuests(launch, endings)
    rivals.push(nodeRival('open()', hosts), nodeRival('zk://', guests))
  }
  if (old !== undefined && !without.includes('zk://')) {
    rivals.push(nodeRival(`${releasedName} zk://`, (await startWithGuests(old, endings)).guests))
  }
  return { about: `Conclave on Node.js ${process.versions.node}`, rivals }
}

const startRedis: StartRivals = async (endings, { replicas }) => {
  requireProgram('redis-server', "install Debian's package redis-server")
  const start = async (count: number, flags: readonly string[]): Promise<readonly Callers[]> => {
    const ensemble = await Ensemble.start({
      count,
      parent: benchDirectory(),
      launch({ dir, clientPort }) {
        mkdirSync(dir)
        const place = ['--bind', '127.0.0.1', '--port', String(clientPort), '--dir', dir]
        return { command: ['redis-server', ...place, '--save', '', ...flags], channel: 'none' }
      },
    })
    endings.push(() => ensemble.end())
    const ports = ensemble.members.map(({ clientPort }) => clientPort)
    const started: Callers[] = []
    while (started.length < replicas) {
      const callers = await startScript<RedisRequest>('compare/recipes/redis-callers.ts')
      endings.push(() => callers.kill())
      await callers.ask({ type: 'connect', ports })
      started.push(callers)
    }
    return started
  }
  const syncing = ['--appendonly', 'yes', '--appendfsync', 'always']
  const durable = await start(3, syncing)
  const synced = await start(1, syncing)
  const inMemory = await start(1, [])
  const { stdout } = await promisify(execFile)('redis-server', ['--version'])
  const redlock: readonly Call[] = [
    ...locks,
    'lock-paced',
    'lock-signal',
    'lock-work-signal',
    'try-refused',
  ]
  const all = [...redlock, ...sharedData, ...realTime]
  return {
    about: `Redis ${/v=(\S+)/.exec(stdout)?.[1] ?? ''} with Redlock 5`,
    rivals: [
      nodeRival('Redlock', () => Promise.resolve(durable), redlock),
      nodeRival('Redis, synced', () => Promise.resolve(synced), all),
      nodeRival('Redis', () => Promise.resolve(inMemory), all),
    ],
  }
}

const startPostgreSql: StartRivals = async (endings, { replicas }) => {
  const server = await startDurablePostgres(endings)
  await server.query('CREATE TABLE map (key text PRIMARY KEY, value text NOT NULL)')
  await server.query('CREATE TABLE counts (key text PRIMARY KEY, count bigint NOT NULL)')
  await server.query("INSERT INTO counts VALUES ('total', 0)")
  const started: Callers[] = []
  while (started.length < replicas) {
    const callers = await startScript<PostgresRequest>('compare/recipes/postgres-callers.ts')
    endings.push(() => callers.kill())
    await callers.ask({ type: 'connect', address: server.address })
    started.push(callers)
  }
  const writes: readonly Call[] = ['map-set', 'map-increment', 'counter', 'limit-allowed']
  const rivals = [
    nodeRival('PostgreSQL', () => Promise.resolve(started), [
      ...locks,
      'lock-scattered',
      'value-update',
      ...writes,
    ]),
  ]
  return { about: `PostgreSQL ${readdirSync('/usr/lib/postgresql').at(-1) ?? ''}`, rivals }
}

/** Starts three members, and one process with a connection to each. */
async function startWithLoad(
  name: string,
  system: System,
  endings: (() => Promise<unknown>)[],
): ReturnType<StartRivals> {
  const ensemble = await system.found(benchDirectory())
  endings.push(() => ensemble.end())
  const load: Callers & { kill(): Promise<void> } = await system.startLoad()
  endings.push(() => load.kill())
  let connected = 0
  const run: Rival['run'] = async ({ operation, processes: connections, callers }, seconds) => {
    if (connections !== connected) {
      const ports = (await portsOf(ensemble)).toReversed()
      await load.ask({ type: 'connect', ports, connections } as never)
      connected = connections
    }
    return [
      await load.ask<Turn>({ type: 'run', operation, outstanding: callers, seconds } as never),
    ]
  }
  return { about: system.about, rivals: [{ name, calls: locks, run }] }
}

const startEtcd: StartRivals = async (endings) => startWithLoad('etcd', await findEtcd(), endings)

const startCurator: StartRivals = async (endings) => {
  const zooKeeper = await findZooKeeper()
  const command = await javaCommand(fileURLToPath(new URL('CuratorCallers.java', import.meta.url)))
  const startLoad: System['startLoad'] = () =>
    Promise.resolve(new ServiceProcess({ command, channel: 'lines', deadlineMs: Infinity }))
  const about = `Curator on ${zooKeeper.about}`
  return startWithLoad('Curator', { ...zooKeeper, about, startLoad }, endings)
}

/** By the name with which `--without` leaves out all their columns. */
export const allRivals: Readonly<Record<string, StartRivals>> = {
  Conclave: startConclave,
  Redlock: startRedis,
  PostgreSQL: startPostgreSql,
  etcd: startEtcd,
  ZooKeeper: startCurator,
}
