/**
 * The ensemble checks of `conclave doctor`: discovery, voters, routes, unprotected ports, round trips, write latency
 * and clock skew.
 */
import { voterFindingsOf } from 'conclave/internal-text'
import type { Session } from 'conclave'
import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { exposureText } from '../../configuration/serve-options.ts'
import { nowMs, wallMs } from '../../frame/clock.ts'
import type { Limits } from '../../frame/command.ts'
import { otherEnsembleText } from '../../text/discovery-text.ts'
import {
  indirectPeersOf,
  splitBrainText,
  usesDiscovery,
  type Alarms,
  type EnsembleFacts,
} from '../ensemble/ensemble-facts.ts'
import { listedMembers } from '../ensemble/peer-source.ts'
import { addressText, type Address } from '../ensemble/words.ts'
import { atMost, tenths, unmeasured, type Finding } from './finding.ts'

/** Checks for a second ensemble (split brain) and for failing lookups. Returns nothing without discovery. */
export function discoveryFindings(alarms: Alarms | undefined): readonly Finding[] {
  if (alarms === undefined) return []
  const { otherEnsembles = [], discoveryFailure, unseen } = alarms
  const others = { check: 'other ensembles', unit: 'count' } as const
  if (unseen !== undefined) return [unmeasured({ ...others, max: 0, remedy: unseen })]
  return [
    atMost(0, {
      ...others,
      value: otherEnsembles.length,
      remedy: splitBrainText(alarms) ?? otherEnsembles.map(otherEnsembleText).join('; '),
    }),
    atMost(0, {
      check: 'failing discovery',
      value: discoveryFailure === undefined ? 0 : 1,
      unit: 'count',
      remedy: `${discoveryFailure ?? ''}; until it works, new replicas and a second ensemble can go unnoticed`,
    }),
  ]
}

/** Warns of missing voters, and of a lost failover. These are no failures, because writes may continue. */
export function voterFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  if (!usesDiscovery(facts)) return []
  return voterFindingsOf(facts).map(({ name, count, text }) => warning(name, count, text))
}

/** Warns of the links that pass through the database. */
export function routeFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  const ids = indirectPeersOf(facts)
  return listedMembers(facts?.members ?? [])
    .filter(({ id }) => ids.includes(id))
    .map(({ address }) => indirectRoute(address))
}

/** This is no failure, because many platforms allow no other route. */
export function indirectRoute(addresses: string): Finding {
  const remedy = `nothing answers at ${addresses}, so that replica is reached through the database. That is slower, and held locks end 8 s into an outage of the database. If your platform allows it, open that TCP port`
  return warning('routes through the database', 1, remedy)
}

/** Warns if other machines can connect without credentials. This is not a failure, as the network may be trusted. */
export function accessFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  const remedy = exposureText(facts?.zookeeper)
  return remedy === undefined ? [] : [warning('peers with an unprotected port', 1, remedy)]
}

function warning(check: string, value: number, remedy: string): Finding {
  return { check, value, unit: 'count', max: 0, ok: true, isWarning: true, remedy }
}

const attemptCount = 5
/** With slower round trips, peers may time out before an election completes. */
const maxTripMs = 100

/** Measures a round trip as the TCP connect time. Takes the best of several attempts, since noise only adds time. */
export async function roundTripTo(address: Address, timeoutMs: number): Promise<Finding> {
  const times: number[] = []
  try {
    for (let count = 0; count < attemptCount; count += 1)
      times.push(await openMs(address, timeoutMs))
  } catch {
    times.length = 0
  }
  const isReached = times.length > 0
  return atMost(maxTripMs, {
    check: `round trip to ${addressText(address)}`,
    value: isReached ? tenths(Math.min(...times)) : null,
    unit: 'ms',
    remedy: isReached
      ? 'each write waits for a quorum: run most voters in one region'
      : 'start the peer, correct its address, or open its port in the firewall',
  })
}

function openMs({ host, port }: Address, timeoutMs: number): Promise<number> {
  const beginMs = nowMs()
  return new Promise((resolve, reject: (error: Error) => void) => {
    const socket = connect({ host, port, timeout: timeoutMs })
    socket.once('connect', () => {
      socket.destroy()
      resolve(nowMs() - beginMs)
    })
    socket.once('timeout', () => socket.destroy(new Error('no answer')))
    socket.once('error', reject)
  })
}

const writeCount = 20
const maxWriteMs = 100
const writes = { check: 'write, 50 % within', unit: 'ms' } as const
/** Maximum clock skew. TTL znodes and scheduled jobs depend on the wall clock. */
const maxSkewMs = 1_000

/** Measures write latency and the clock skew to the leader, using a temporary ephemeral znode. */
export async function writeFindings(session: Session, limits: Limits): Promise<readonly Finding[]> {
  const path = `/conclave-doctor-${randomBytes(4).toString('hex')}`
  const times: number[] = []
  const skews: number[] = []
  await session.create(path, '', { ...limits, mode: 'ephemeral' })
  try {
    for (let count = 0; count < writeCount; count += 1) {
      const [beginMs, sentMs] = [nowMs(), wallMs()]
      const { mtime } = await session.set(path, '', limits)
      const tookMs = nowMs() - beginMs
      times.push(tookMs)
      // The leader set `mtime` between request and reply, so any distance from that interval is skew.
      skews.push(Math.max(sentMs - mtime, mtime - sentMs - tookMs, 0))
    }
  } finally {
    await session.delete(path, limits)
  }
  times.sort((a, b) => a - b)
  return [
    atMost(maxWriteMs, {
      ...writes,
      value: tenths(times[writeCount / 2] ?? 0),
      remedy: 'see fsync and round trips at each voter: conclave doctor --dir',
    }),
    atMost(maxSkewMs, {
      check: 'difference from the leader’s clock',
      value: Math.round(Math.min(...skews)),
      unit: 'ms',
      remedy: 'synchronize the clocks of all machines with NTP, for example with chrony',
    }),
  ]
}

/** Returns the finding for an ensemble that cannot write. */
export function noWrites(reason: string): Finding {
  return atMost(maxWriteMs, { ...writes, value: null, remedy: reason })
}

/** Returns the finding for a session that may not write. */
export function forbiddenWrites(): Finding {
  const remedy =
    'not measured: this session may not create a znode; see --jaas-file and --auth-file'
  return unmeasured({ ...writes, max: maxWriteMs, remedy })
}
