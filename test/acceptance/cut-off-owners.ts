/**
 * Cuts one server off from the quorum, again and again, while sessions of every kind own a lock through it. Each owner's
 * signal must have aborted before the next owner begins. The ensembles mostly wait, so they run beside each other.
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Proxies } from '../faults/proxies.ts'
import { apacheClassPath, startApacheZooKeeper } from '../processes/apache-zookeeper.ts'
import { freePorts } from '../processes/free-ports.ts'
import { asOneFile } from '../processes/one-file.ts'
import { ServiceProcess } from '../processes/service-process.ts'
import { sleep, until } from '../processes/waiting.ts'
import type { OwnerOptions, OwnerQuestion } from './owner-process.ts'
import type { Program } from './programs.ts'
import { releasedProgram } from './released-program.ts'

const program = 'test/acceptance/owner-process.ts'
const sessionTimeoutMs = 4_000
const ids = [1, 2, 3]

type Service = ServiceProcess<OwnerQuestion, never>

/** A kind of session, and how its owner reaches the server with an id. */
interface Kind {
  readonly name: string
  /** By default, the owner is a process without a peer. */
  readonly hosts?: readonly Service[]
  readonly via?: (id: number) => string
}

interface Ensemble {
  readonly proxies: readonly Proxies[]
  readonly kinds: readonly Kind[]
  readonly addressOf: (id: number) => string
}

/** Everything that a run starts. */
class Resources {
  readonly #ends: (() => Promise<unknown>)[] = []
  readonly #ports: number[]
  readonly folder: string

  constructor(folder: string, ports: number[]) {
    this.folder = folder
    this.#ports = ports
  }

  ports(): Map<number, number> {
    return new Map(ids.map((id) => [id, this.#ports.pop()!]))
  }

  service(file: URL, options: Omit<OwnerOptions, 'sessionTimeoutMs'> = {}): Service {
    const args = [JSON.stringify({ sessionTimeoutMs, ...options })]
    const ignore = (): void => undefined
    // Waiting for a quorum is the purpose here, so it needs no warning.
    const env = { NODE_NO_WARNINGS: '1' }
    const service: Service = new ServiceProcess({
      file,
      args,
      env,
      onNotice: ignore,
      onExit: ignore,
    })
    this.atEnd(() => service.kill())
    return service
  }

  async proxies(): Promise<Proxies> {
    const proxies = await Proxies.before(this.ports(), 1)
    this.atEnd(() => proxies.close())
    return proxies
  }

  atEnd(end: () => Promise<unknown>): void {
    this.#ends.unshift(end)
  }

  async end(): Promise<void> {
    for (const end of this.#ends) await end()
    await rm(this.folder, { recursive: true, force: true })
  }
}

export const cutOffOwners: Program = async ({ partitionCount }, say) => {
  const [file, older] = [await asOneFile(program), await releasedProgram(program, '00a49da')]
  await apacheClassPath('3.9.5')
  const resources = new Resources(await mkdtemp(join(tmpdir(), 'cut-off-')), await freePorts(36))
  try {
    const ensembles = [
      await apacheEnsemble(resources),
      await peerEnsemble(resources, file, 'thread'),
      await peerEnsemble(resources, file, 'inline'),
      await peerEnsemble(resources, file, 'share()'),
      await peerEnsemble(resources, older, 'older'),
    ]
    const results = await Promise.all(
      ensembles.map((one) => {
        return cutOften(one, partitionCount, resources.service(file), resources.service(file))
      }),
    )
    const margins = results.flatMap((result) => [...result])
    for (const [kind, all] of margins) {
      const least = Math.min(...all).toFixed(0)
      const overlaps = all.filter((ms) => ms <= 0).length
      say(`${kind}: ${all.length} partitions, ${overlaps} with two owners; least gap ${least} ms`)
    }
    if (margins.some(([, all]) => all.some((ms) => ms <= 0)))
      throw new Error('two owners at a time')
  } finally {
    await resources.end()
  }
}

/** Returns for each kind the times from the abort of an owner's signal to the start of the next owner. */
async function cutOften(
  { proxies, kinds, addressOf }: Ensemble,
  count: number,
  client: Service,
  next: Service,
): Promise<Map<string, number[]>> {
  const margins = new Map(kinds.map(({ name }) => [name, [] as number[]]))
  for (let round = 0; [...margins.values()].some((all) => all.length < count); round += 1) {
    if (round > 2 * count + 5) throw new Error('owners lose their locks without a partition')
    const id = (round % 3) + 1
    const owners = kinds.map(({ name, hosts, via }, index) => {
      return { name, lock: `${round}-${index}`, service: hosts?.[id - 1] ?? client, via: via?.(id) }
    })
    for (const { service, lock, via } of owners) await service.ask({ type: 'acquire', lock, via })
    const via = addressOf((id % 3) + 1)
    const begun = Promise.all(
      owners.map(({ lock }) => next.ask<number>({ type: 'acquire', lock, via })),
    )
    begun.catch(() => undefined)
    // The cut comes at any moment between two heartbeats.
    await sleep(200 + (Math.random() * sessionTimeoutMs) / 3)
    const abortTimes = (): Promise<(number | null)[]> =>
      Promise.all(
        owners.map(({ service, lock }) => service.ask<number | null>({ type: 'aborted', lock })),
      )
    const before = await abortTimes()
    for (const one of proxies) one.disturb(id, { isSilent: true })
    const begunMs = await begun
    const abortedMs = await abortTimes()
    for (const one of proxies) one.heal()
    for (const [index, { name, service, lock }] of owners.entries()) {
      // An owner that a busy machine has suspended before the cut shows nothing.
      if (before[index] === null)
        margins.get(name)!.push(begunMs[index]! - (abortedMs[index] ?? Infinity))
      await Promise.all([service, next].map((one) => one.ask({ type: 'release', lock })))
    }
  }
  return margins
}

async function peerEnsemble(
  resources: Resources,
  file: URL,
  how: 'thread' | 'inline' | 'share()' | 'older',
): Promise<Ensemble> {
  const proxies = await resources.proxies()
  const ports = resources.ports()
  const dirOf = (id: number): string => join(resources.folder, `${how}-${id}`)
  const hosts = ids.map((id) => {
    const zookeeper = { host: '127.0.0.1', port: ports.get(id)! }
    // The bundle of the older version has no program for a thread of its own.
    const thread =
      how === 'inline' || how === 'older'
        ? { thread: 'inline' as const, timing: { silentPeerMs: 1_000 } }
        : {}
    const peer = { id, dir: dirOf(id), ...proxies.optionsOf(id), zookeeper, ...thread }
    return resources.service(file, { peer, isShared: how === 'share()' })
  })
  const addressOf = (id: number): string => `zk://127.0.0.1:${ports.get(id)}`
  const suffix = how === 'older' ? ' to peers of 00a49da' : ''
  const remote = [
    { name: `zk://${suffix}`, via: addressOf },
    { name: `unix:${suffix}`, via: (id: number) => `unix:${dirOf(id)}` },
  ]
  const own = { name: how, hosts }
  const kinds = how === 'older' ? remote : how === 'thread' ? [own, ...remote] : [own]
  return { proxies: [proxies], kinds, addressOf }
}

/** Its session timeout is the shortest that it grants: two ticks. */
async function apacheEnsemble(resources: Resources): Promise<Ensemble> {
  const [quorum, election] = [await resources.proxies(), await resources.proxies()]
  const ports = resources.ports()
  const closed = resources.ports()
  const started: Promise<unknown>[] = []
  for (const id of ids) {
    const folder = join(resources.folder, `apache-${id}`)
    await mkdir(folder)
    await writeFile(join(folder, 'myid'), String(id))
    const portTo = (proxies: Proxies, to: number): number => proxies.portBetween(id, to)
    // A server that is dialled by a lower id dials back, past the proxy. So lower ids get a port that is closed.
    const servers = ids.map((to) => [
      `server.${to}`,
      `127.0.0.1:${portTo(quorum, to)}:${to > id ? closed.get(to) : portTo(election, to)}`,
    ])
    const settings = {
      ...(Object.fromEntries(servers) as Record<string, string>),
      ...{ tickTime: sessionTimeoutMs / 2, initLimit: 3, syncLimit: 2 },
      ...{ clientPortAddress: '127.0.0.1', clientPort: ports.get(id)! },
    }
    const java = ['-Xmx128m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
    const starting = startApacheZooKeeper(folder, { settings, java })
    started.push(starting.then((server) => resources.atEnd(() => server.kill())))
    await until(`server ${id} takes part in elections`, () => listens(portTo(election, id)))
  }
  await Promise.all(started)
  const addressOf = (id: number): string => `zk://127.0.0.1:${ports.get(id)}`
  const kinds = [{ name: 'zk:// to Apache ZooKeeper', via: addressOf }]
  return { proxies: [quorum, election], kinds, addressOf }
}

function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.end(() => resolve(true)))
    socket.on('error', () => resolve(false))
  })
}
