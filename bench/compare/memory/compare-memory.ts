/** The lines about memory: one process that holds a map, beside one Redis. Linux only. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { Redis } from 'ioredis'
import type { Member } from '../../../test/support/processes/ensemble.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { ServiceProcess, type Launch } from '../../../test/support/processes/service-process.ts'
import { until } from '../../../test/support/processes/waiting.ts'
import { benchDirectory } from '../../harness.ts'
import { anonymousMibOf, benchLaunch } from '../../processes.ts'
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { releasedLaunch, releasedName } from '../systems/last-release.ts'
import { startPair } from '../systems/pair.ts'
import { MissingProgram, requireProgram } from '../systems/system.ts'
import type { MapRequest } from './map-service.ts'
import { writeRounds, type Shape } from './writes.ts'

const kib = [1_024]
export const memoryLines = [
  { name: 'memory', title: '49 MiB in values of 1 KiB', keyCount: 50_000, sizes: kib },
  { name: 'memory-200', title: '195 MiB in values of 1 KiB', keyCount: 200_000, sizes: kib },
  { name: 'memory-500', title: '488 MiB in values of 1 KiB', keyCount: 500_000, sizes: kib },
  { name: 'memory-small', title: '19 MiB in values of 100 B', keyCount: 200_000, sizes: [100] },
  { name: 'memory-large', title: '76 MiB in values of 400 kB', keyCount: 200, sizes: [400_000] },
  {
    name: 'memory-mixed',
    title: '51 MiB in values of 20 B to 16 kB',
    keyCount: 15_000,
    sizes: [20, 16_000, 300, 4_000, 100, 1_000],
  },
] as const

/** A running server with its data in a directory. */
interface Server {
  readonly process: Pick<ServiceProcess, 'pid' | 'kill'>
  write(shape: Shape): Promise<void>
  /** Makes a copy of all data: a backup, or Redis' `SAVE`. */
  save(): Promise<unknown>
}

/** Starts a server. Resolves when it has loaded the directory. */
type Start = (dir: string, onStarted: (pid: number) => void) => Promise<Server>

function serverOf(process: ServiceProcess<MapRequest>): Server {
  return {
    process,
    write: (shape) => process.ask({ type: 'write', shape }),
    save: () => process.ask({ type: 'backup' }),
  }
}

function standaloneOf(launch: Launch): Start {
  return async (dir, onStarted) => {
    const process = new ServiceProcess<MapRequest>(launch)
    onStarted(process.pid)
    await process.ask({ type: 'open', options: { dir, ensemble: 'standalone' } })
    return serverOf(process)
  }
}

/** Each directory stands for a pair. Its first replica is measured, and the other keeps running. */
function replicaOf(launch: Launch, endings: (() => Promise<unknown>)[]): Start {
  const replicas = new Map<string, Member<MapRequest>>()
  return async (dir, onStarted) => {
    const [replica] = replicas.has(dir)
      ? [replicas.get(dir)]
      : await startPair<MapRequest>(launch, (options) => ({ type: 'open', options }), endings)
    if (replica === undefined) throw new Error('a pair has no replica')
    replicas.set(dir, replica)
    const restart = replica.isUp ? undefined : replica.start()
    // The process exists after that, and has not loaded anything.
    await setImmediate()
    onStarted(replica.process.pid)
    await restart
    return serverOf(replica.process)
  }
}

const startRedis: Start = async (dir, onStarted) => {
  const [port = 0] = await freePorts(1)
  const flags = ['--bind', '127.0.0.1', '--port', String(port), '--dir', dir, '--save', '']
  const server = new ServiceProcess({ command: ['redis-server', ...flags], channel: 'none' })
  onStarted(server.pid)
  const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null }).on(
    'error',
    () => undefined,
  )
  await until('Redis has loaded its data', () => redis.status === 'ready', 120_000)
  const kill = (): Promise<void> => {
    redis.disconnect()
    return server.kill()
  }
  return {
    process: { pid: server.pid, kill },
    write: (shape) => writeRounds(shape, (key, bytes) => redis.set(key, randomBytes(bytes))),
    save: () => redis.save(),
  }
}

const figures = ['written three times', 'peak, with a backup', 'peak of a restart'] as const

/** Returns the `figures` of one system. */
async function measure(start: Start, shape: Shape): Promise<number[]> {
  const dir = mkdtempSync(join(benchDirectory(), 'memory-'))
  let [peakMib, sampler] = [0, undefined as NodeJS.Timeout | undefined]
  const sample = (pid: number): void => {
    peakMib = 0
    sampler = setInterval(() => (peakMib = Math.max(peakMib, anonymousMibOf(pid))), 10)
  }
  const end = async ({ process }: Server): Promise<number> => {
    clearInterval(sampler)
    const mib = Math.max(peakMib, anonymousMibOf(process.pid))
    await process.kill()
    return mib
  }
  const server = await start(dir, sample)
  await server.write(shape)
  const writtenMib = anonymousMibOf(server.process.pid)
  await server.save()
  const results = [writtenMib, await end(server), await end(await start(dir, sample))]
  rmSync(dir, { recursive: true })
  return results
}

/** Measures each line once. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareMemory(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const script = 'compare/memory/map-service.ts'
  const endings: (() => Promise<unknown>)[] = []
  const conclaveOf = (launch: Launch): Start =>
    options.replicas === 2 ? replicaOf(launch, endings) : standaloneOf(launch)
  const starts = new Map([['Conclave', conclaveOf(await benchLaunch(script))]])
  if (options.released) starts.set(releasedName, conclaveOf(await releasedLaunch(script)))
  try {
    requireProgram('redis-server', "install Debian's package redis-server")
    starts.set('Redis', startRedis)
  } catch (error) {
    if (!(error instanceof MissingProgram)) throw error
    console.log(`without Redis: ${error.message}`)
  }
  for (const name of options.without) starts.delete(name)
  const environment = describeMachine([{ about: `Conclave on Node.js ${process.versions.node}` }])
  const systems = [...starts.keys()]
  console.log(`\n${headOf(systems)}`)
  const rows: Row[] = []
  for (const line of memoryLines.filter(({ name }) => options.names.includes(name))) {
    const results = new Map<string, number[]>()
    for (const [name, start] of starts) {
      try {
        results.set(name, await measure(start, line))
      } finally {
        for (const end of endings.splice(0).reverse()) await end()
      }
    }
    for (const [at, figure] of figures.entries()) {
      const rounds = Object.fromEntries(
        [...results].map(([name, all]) => [name, all.slice(at, at + 1)]),
      )
      const row: Row = { title: `${line.title}: ${figure}`, unit: 'MiB', kind: 'result', rounds }
      rows.push(row)
      console.log(textOf(row, systems))
    }
    onLine({ environment, systems, rows })
  }
}
