/**
 * Cuts one server off from the quorum, again and again, while sessions of every kind own a lock through it. Each owner's
 * signal must have aborted before the next owner begins. The ensembles mostly wait, so they run beside each other.
 */
import { connect } from 'node:net'
import { Proxies } from '../faults/proxies.ts'
import {
  apacheClassPath,
  apacheLaunch,
  untilServing,
} from '../../support/processes/apache-zookeeper.ts'
import { Ensemble, type Member } from '../../support/processes/ensemble.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nodeCommand, type Launch } from '../../support/processes/service-process.ts'
import { sleep, until } from '../../support/processes/waiting.ts'
import type { OwnerOptions, OwnerRequest } from './owner-process.ts'
import type { Program } from './programs.ts'
import { releasedProgram } from './released-program.ts'

const program = 'test/system/acceptance/owner-process.ts'
const sessionTimeoutMs = 4_000
const ids = [1, 2, 3]

type Service = Member<OwnerRequest>

/** A kind of session, and how its owner reaches the server with an id. */
interface Kind {
  readonly name: string
  /** By default, the owner is a process without a peer. */
  readonly hosts?: readonly Service[]
  readonly via?: (id: number) => string
}

/** An ensemble behind proxies. */
interface Subject {
  readonly proxies: readonly Proxies[]
  readonly kinds: readonly Kind[]
  readonly addressOf: (id: number) => string
}

/** The functions that end what a run has started. */
type Ends = (() => Promise<unknown>)[]

function ownerLaunch(file: URL, options: Omit<OwnerOptions, 'sessionTimeoutMs'> = {}): Launch {
  const command = nodeCommand(file, JSON.stringify({ sessionTimeoutMs, ...options }))
  // Waiting for a quorum is the purpose here, so it needs no warning.
  return { command, env: { ...process.env, NODE_NO_WARNINGS: '1' } }
}

async function openProxies(ends: Ends): Promise<Proxies> {
  const proxies = await Proxies.open(ids, 1)
  ends.push(() => proxies.close())
  return proxies
}

export const cutOffOwners: Program = async ({ partitionCount }, say) => {
  const [file, older] = [await asOneFile(program), await releasedProgram(program)]
  await apacheClassPath('3.9.5')
  const ends: Ends = []
  try {
    const subjects = [
      await apacheEnsemble(ends),
      await peerEnsemble(ends, file, 'thread'),
      await peerEnsemble(ends, file, 'inline'),
      await peerEnsemble(ends, file, 'share()'),
      await peerEnsemble(ends, older, 'older'),
    ]
    const results = await Promise.all(
      subjects.map(async (one) => {
        const clients = await Ensemble.start<OwnerRequest>({
          count: 2,
          launch: () => ownerLaunch(file),
        })
        ends.push(() => clients.end())
        return cutOften(one, partitionCount, clients.member(1), clients.member(2))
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
    for (const end of ends.reverse()) await end()
  }
}

/** Returns for each kind the times from the abort of an owner's signal to the start of the next owner. */
async function cutOften(
  { proxies, kinds, addressOf }: Subject,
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
  ends: Ends,
  file: URL,
  how: 'thread' | 'inline' | 'share()' | 'older',
): Promise<Subject> {
  const proxies = await openProxies(ends)
  const thread =
    how === 'inline' ? { thread: 'inline' as const, timing: { silentPeerMs: 1_000 } } : {}
  const ensemble = await Ensemble.start<OwnerRequest>({
    launch({ id, options, clientPort }) {
      const zookeeper = { host: '127.0.0.1', port: clientPort }
      const peer = { ...options, ...proxies.optionsOf(id), zookeeper, ...thread }
      return ownerLaunch(file, { peer, isShared: how === 'share()' })
    },
  })
  ends.push(() => ensemble.end())
  const addressOf = (id: number): string => `zk://127.0.0.1:${ensemble.member(id).clientPort}`
  const suffix = how === 'older' ? ' to peers of the last release' : ''
  const remote = [
    { name: `zk://${suffix}`, via: addressOf },
    { name: `unix:${suffix}`, via: (id: number) => `unix:${ensemble.member(id).dir}` },
  ]
  const own = { name: how, hosts: ensemble.members }
  const kinds = how === 'older' ? remote : how === 'thread' ? [own, ...remote] : [own]
  return { proxies: [proxies], kinds, addressOf }
}

/** Its session timeout is the shortest that it grants: two ticks. */
async function apacheEnsemble(ends: Ends): Promise<Subject> {
  const [quorum, election] = [await openProxies(ends), await openProxies(ends)]
  const closed = await freePorts(ids.length)
  const ensemble = await Ensemble.create({
    launch({ id, dir, clientPort }) {
      // A server that is dialled by a lower id dials back, past the proxy. So lower ids get a port that is closed.
      const servers = ids.map((to) => [
        `server.${to}`,
        `127.0.0.1:${quorum.portBetween(id, to)}:${to > id ? closed[to - 1] : election.portBetween(id, to)}`,
      ])
      const settings = {
        ...(Object.fromEntries(servers) as Record<string, string>),
        ...{ tickTime: sessionTimeoutMs / 2, initLimit: 3, syncLimit: 2 },
        ...{ clientPortAddress: '127.0.0.1', clientPort },
      }
      const java = ['-Xmx128m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
      return apacheLaunch(dir, { settings, java }, id)
    },
    started: ({ id }) =>
      until(`server ${id} takes part in elections`, () => listens(election.portBetween(id, id))),
  })
  ends.push(() => ensemble.end())
  for (const member of ensemble.members) await member.start()
  for (const { clientPort } of ensemble.members) await untilServing(clientPort)
  const addressOf = (id: number): string => `zk://127.0.0.1:${ensemble.member(id).clientPort}`
  const kinds = [{ name: 'zk:// to Apache ZooKeeper', via: addressOf }]
  return { proxies: [quorum, election], kinds, addressOf }
}

function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.end(() => resolve(true)))
    socket.on('error', () => resolve(false))
  })
}
