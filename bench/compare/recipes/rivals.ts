/** The systems whose recipes are compared, each with its servers and the processes of its callers. */
import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { javaCommand } from '../../../test/compat/programs.ts'
import { modeOf } from '../../../test/support/processes/apache-zookeeper.ts'
import { Ensemble, type Member } from '../../../test/support/processes/ensemble.ts'
import { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { portsOf } from '../lines/contenders.ts'
import type { Turn } from '../load/requests.ts'
import { findEtcd } from '../systems/etcd.ts'
import { requireProgram, type System } from '../systems/system.ts'
import { findZooKeeper } from '../systems/zookeeper.ts'
import type { Call } from './callers.ts'
import type { ConclaveRequest } from './conclave-callers.ts'
import type { RedisRequest } from './redis-callers.ts'

/** Three processes with this many callers each, or a single caller, who is not at the leader. */
export interface Shape {
  readonly operation: Call
  readonly callers: number
}

export interface Rival {
  /** As in the table. */
  readonly name: string
  /** The calls that it has; `undefined` for all. */
  readonly calls?: readonly Call[] | undefined
  /** Returns the turn of each process. For `announce`, its percentiles are those of the time until another one sees it. */
  run(shape: Shape, seconds: number): Promise<readonly Turn[]>
}

/** Starts a system, and adds what must be ended to `endings`. Throws `MissingProgram`. */
export type StartRivals = (endings: (() => Promise<unknown>)[]) => Promise<{
  readonly about: string
  readonly rivals: readonly Rival[]
}>

type Callers = { ask<T>(request: never): Promise<T> }

const locks: readonly Call[] = ['lock-new', 'lock-reused', 'lock-contended', 'try-lock']

/** Returns a rival with three processes of Node. `ordered` returns them with the leader's first. */
function nodeRival(
  name: string,
  ordered: () => Promise<readonly Callers[]>,
  calls?: readonly Call[],
): Rival {
  const run: Rival['run'] = async ({ operation, callers }, seconds) => {
    const all = await ordered()
    const seen = (): Promise<object> | undefined => all[2]?.ask({ type: 'seen' } as never)
    if (operation === 'announce') await seen()
    const request = { type: 'run', operation, outstanding: callers, seconds } as never
    const turns = await Promise.all(
      (callers === 1 ? all.slice(1, 2) : all).map((one) => one.ask<Turn>(request)),
    )
    const delays = operation === 'announce' ? await seen() : undefined
    return turns.map((turn) => ({ ...turn, ...delays }))
  }
  return { name, calls, run }
}

/** One ensemble of three services. Three other processes share their peers, and three more connect to them. */
const startConclave: StartRivals = async (endings) => {
  const script = 'compare/recipes/conclave-callers.ts'
  const optionsOf = (member: Member<ConclaveRequest>): Member['options'] & object => {
    const options = { ...member.options, zookeeper: { port: member.clientPort } }
    return options
  }
  const ensemble = await Ensemble.start<ConclaveRequest>({
    parent: benchDirectory(),
    launch: () => benchLaunch(script),
    started: (member) => member.ask({ type: 'open', options: optionsOf(member) }),
    leads: async ({ clientPort }) => (await modeOf(clientPort)) === 'leader',
  })
  endings.push(() => ensemble.end())
  const leaderFirst = async <T>(all: readonly T[]): Promise<readonly T[]> => {
    const leader = ensemble.members.indexOf(await ensemble.leader())
    return [...all.slice(leader), ...all.slice(0, leader)]
  }
  const guests = async (
    requestOf: (member: Member<ConclaveRequest>) => ConclaveRequest,
  ): Promise<() => Promise<readonly Callers[]>> => {
    const started: Callers[] = []
    for (const member of ensemble.members) {
      const guest = await startScript<ConclaveRequest>(script)
      endings.push(() => guest.kill())
      await guest.ask(requestOf(member))
      started.push(guest)
    }
    return () => leaderFirst(started)
  }
  const rivals = [
    nodeRival('embedded', () => leaderFirst(ensemble.members.map((member) => member.process))),
    nodeRival('share()', await guests((one) => ({ type: 'share', options: optionsOf(one) }))),
    nodeRival('zk://', await guests(({ clientPort }) => ({ type: 'connect', port: clientPort }))),
  ]
  return { about: `Conclave on Node.js ${process.versions.node}`, rivals }
}

const startRedis: StartRivals = async (endings) => {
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
    while (started.length < 3) {
      const callers = await startScript<RedisRequest>('compare/recipes/redis-callers.ts')
      endings.push(() => callers.kill())
      await callers.ask({ type: 'connect', ports })
      started.push(callers)
    }
    return started
  }
  const durable = await start(3, ['--appendonly', 'yes', '--appendfsync', 'always'])
  const inMemory = await start(1, [])
  const { stdout } = await promisify(execFile)('redis-server', ['--version'])
  const redlock: readonly Call[] = [...locks, 'lock-signal']
  return {
    about: `Redis ${/v=(\S+)/.exec(stdout)?.[1] ?? ''} with Redlock 5`,
    rivals: [
      nodeRival('Redlock', () => Promise.resolve(durable), redlock),
      nodeRival('Redis', () => Promise.resolve(inMemory), [
        ...redlock,
        'counter',
        'set',
        'announce',
      ]),
    ],
  }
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
  const run: Rival['run'] = async ({ operation, callers }, seconds) => {
    const connections = callers === 1 ? 1 : 3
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

/** By the name that `--without` takes. */
export const allRivals: Readonly<Record<string, StartRivals>> = {
  Conclave: startConclave,
  Redis: startRedis,
  etcd: startEtcd,
  ZooKeeper: startCurator,
}
