/**
 * `npm run suite -- registry [--short] [names]`: replicas whose option `ensemble` is a bucket, each in a network namespace.
 * Outcomes are judged, and times only printed. Needs a build, root, iproute2, nftables, curl, dnsmasq, `minio` and, for `alerts`, `promtool`.
 * With `CLOUD=postgres` or `CLOUD=pgbouncer` the place is a database, and the long form is the events of databases and the moves.
 */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { cloud, isDatabase } from '../harness/storage/server.ts'
import { refusal } from '../bucket/tools.ts'
import { databaseEvents } from '../harness/database-faults.ts'
import { audit, watchEnsemble, withoutFailure } from '../harness/judge.ts'
import { revokeKey } from '../harness/operator.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { alerts } from './alerts.ts'
import { clientAfterLoss, clientAfterUpgrade, floodingClients } from './clients.ts'
import { eitherOfTwo, exits, kills } from './crashes.ts'
import { underEvent } from './database-events.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { fromVolumes } from './from-dns.ts'
import { seconds } from '../harness/history.ts'
import { moves, movesWithDump } from './moves.ts'
import {
  bucketAccess,
  drill,
  recoverMap,
  restoreFile,
  restoreWhileRunning,
  rewind,
  rotateSecret,
} from './procedures.ts'
import { program, type StepsOf } from '../harness/program.ts'
import type { Ownership } from '../harness/replica/calls.ts'
import { isolate } from '../harness/subnet.ts'

interface Extent {
  readonly outageMs: number
  readonly killCount: number
}

type Steps = StepsOf<Extent>

/** Outlasts the owner's lease and a claimant's hold, but not the time for which several replicas keep their locks. */
const beyondHoldMs = 40_000

async function backupFailureOf(fleet: Fleet): Promise<string | undefined> {
  const [leader = 0] = await fleet.settled()
  return (await fleet.statusOf(leader))?.backup?.failure
}

const failoverAndRollout: Steps = async (fleet, say) => {
  const begunMs = nowMs()
  await fleet.start(3)
  const [leader = 0] = await fleet.settled()
  say(`three replicas vote after ${seconds(nowMs() - begunMs)}`)
  const assertNoRecovery = await watchEnsemble(fleet)
  await fleet.lose([leader])
  const lostMs = nowMs()
  say(`a write ${seconds((await fleet.written()) - lostMs)} after the loss of the leader's machine`)
  await fleet.start()
  await fleet.settled()
  say(await withoutFailure(fleet, 'a rollout'))
  await assertNoRecovery()
}

/**
 * All replicas but one lose that one and the bucket. They have a quorum and the leadership, and keep running. `released`
 * says which run the last release. Two replicas have `voters=1`, because the leader of a pair has no quorum alone.
 */
function isolatedVoters(
  replicaCount: number,
  fault: 'unplug' | 'cutOff',
  released?: 'first' | 'others',
): Steps {
  return async (fleet, say) => {
    const { history, subnet } = fleet
    const setting = isDatabase(cloud) ? 'conclave.voters=1' : 'voters=1'
    if (replicaCount === 2) fleet.variables = { ENSEMBLE: `${fleet.variables.ENSEMBLE}&${setting}` }
    await fleet.use(released === 'first' ? lastRelease : 'current')
    await fleet.start()
    await fleet.use(released === 'others' ? lastRelease : 'current')
    await fleet.start(replicaCount - 1)
    await fleet.use('current')
    await sleep(5_000)
    const voters = await fleet.settled()
    const survivor = voters.pop()!
    await fleet.written([survivor])
    for (const id of voters) subnet[fault](id)
    const cutMs = nowMs()
    const resumedMs = await fleet.written([survivor], cutMs + 5_000)
    const isLeading = (): boolean =>
      history.of('leadership', cutMs).some(({ id }) => id === survivor)
    await until('the survivor leads', isLeading, patienceMs)
    await sleep(5_000)
    history.assertNoWrite(voters, cutMs)

    const lastMsOf = (type: 'count' | 'leadership'): number =>
      history.of(type).findLast(({ id }) => id !== survivor)!.atMs - cutMs
    const successor = history.of('leadership', cutMs).find(({ id }) => id === survivor)!
    say(
      `the voters write for ${seconds(lastMsOf('count'))}, and lead for ${seconds(lastMsOf('leadership'))}`,
    )
    say(
      `the survivor writes after ${seconds(resumedMs - cutMs)}, and leads after ${seconds(successor.atMs - cutMs)}`,
    )
    for (const id of voters) {
      const { waitsFor } = (await fleet.statusOf(id))!
      assert(waitsFor !== undefined, `replica ${id} does not say why it waits`)
      say(`replica ${id}: ${waitsFor}`)
    }

    for (const id of voters) subnet.reconnect(id)
    const mendedMs = nowMs()
    await fleet.written()
    await fleet.settled()
    say(`all are one ensemble ${seconds(nowMs() - mendedMs)} after the network's return`)
  }
}

/** The only replica is cut off with a lock and the leadership, and keeps running beside its replacement. */
const isolatedAlone: Steps = async (fleet, say) => {
  const { history, subnet } = fleet
  await fleet.start()
  const [old = 0] = fleet.ids
  await fleet.call(old, 'hold')
  await until('it has the lock', () => history.of('long-lock').length > 0)
  subnet.cutOff(old)
  const cutMs = nowMs()
  await fleet.start()
  const [, next = 0] = fleet.ids
  await fleet.call(next, 'hold')
  const taken = (type: Ownership) => history.of(type).find(({ id }) => id === next)
  await until('the replacement owns both', () => !!taken('long-lock') && !!taken('leadership'))
  history.assertNoWrite([old], cutMs)
  const keptMs = history.of('long-lock').findLast(({ id }) => id === old)!.atMs
  say(
    `it keeps its lock for ${seconds(keptMs - cutMs)}, and the replacement gets it after ${seconds(taken('long-lock')!.atMs - cutMs)}`,
  )
  subnet.reconnect(old)
  await fleet.written()
  history.assertOneOwner('long-lock')
}

/** No write is answered while no replica has a good key. A rollout to one needs no other step. */
function revokedKey(replicaCount: number): Steps {
  return async (fleet, say) => {
    fleet.workloads = ['owners', 'invoices']
    await fleet.start(replicaCount)
    await fleet.working()
    await fleet.settled()
    await revokeKey(fleet)
    const revokedMs = nowMs()
    await sleep(beyondHoldMs)
    fleet.history.assertNoWrite(fleet.ids, revokedMs)
    const statuses = await Promise.all(fleet.ids.map((id) => fleet.statusOf(id)))
    assert.match(JSON.stringify(statuses), RegExp(refusal))
    const begunMs = nowMs()
    await fleet.roll()
    const resumedMs = fleet.history.of('count', begunMs)[0]!.atMs
    await fleet.working()
    say(
      `a write ${seconds(resumedMs - begunMs)} into a rollout to a good key: ${await audit(fleet)}`,
    )
  }
}

/** No write is answered in an outage, and the service continues by itself afterwards. A short one ends no leadership. */
const outage: Steps = async (fleet, say, { outageMs }) => {
  const { history } = fleet
  await fleet.start(3)
  for (const durationMs of [beyondHoldMs, outageMs]) {
    await fleet.settled()
    const [thaw, frozenMs] = [fleet.server.freeze(), nowMs()]
    await sleep(durationMs)
    history.assertNoWrite(fleet.ids, frozenMs + 100)
    thaw()
    const thawedMs = nowMs()
    const resumedMs = await fleet.written()
    await until('a replica leads', () => history.of('leadership', resumedMs).length > 0)
    await until('the status is clean', async () => (await backupFailureOf(fleet)) === undefined)
    if (durationMs === beyondHoldMs) history.assertKept('leadership', frozenMs)
    say(`a write ${seconds(resumedMs - thawedMs)} after an outage of ${seconds(durationMs)}`)
  }
  assert(history.of('warning').some(({ code }) => code === 'CONCLAVE_BACKUP_FAILED'))
}

/** From the last release and back, under work that must happen once. */
function upgrade(replicaCount: number): Steps {
  return async (fleet, say) => {
    fleet.workloads = ['owners', 'invoices']
    await fleet.use(lastRelease)
    await fleet.start(replicaCount)
    await fleet.settled()
    await fleet.use('current')
    say(await withoutFailure(fleet, 'a rollout from the last release'))
    await fleet.working()
    say(await audit(fleet))
    await fleet.use(lastRelease)
    say(await withoutFailure(fleet, 'the rollback'))
    await fleet.use('current')
  }
}

isolate()
const programs = {
  outage: program(outage),
  interfaces: program(failoverAndRollout, { layout: 'several-interfaces' }),
  'isolated-alone': program(isolatedAlone),
  'isolated-voter': program(isolatedVoters(2, 'unplug')),
  'isolated-majority': program(isolatedVoters(3, 'cutOff')),
  'older-voter': program(isolatedVoters(2, 'unplug', 'first')),
  'older-survivor': program(isolatedVoters(2, 'unplug', 'others')),
  'older-leader': program(isolatedVoters(3, 'cutOff', 'first')),
  'older-followers': program(isolatedVoters(3, 'cutOff', 'others')),
  ipv6: program(failoverAndRollout, { layout: 'ipv6' }),
  'revoked-key': program(revokedKey(3)),
  'revoked-key-pair': program(revokedKey(2)),
  'revoked-key-alone': program(revokedKey(1)),
  move: program(fromVolumes),
  'kills-1-of-1': program(kills(1, 1)),
  'kills-1-of-2': program(kills(1, 2)),
  'kills-2-of-2': program(kills(2, 2)),
  'kills-1-of-3': program(kills(1, 3)),
  'kills-2-of-3': program(kills(2, 3)),
  'kills-3-of-3': program(kills(3, 3)),
  'either-of-two': program(eitherOfTwo),
  'exits-1-of-1': program(exits(1)),
  'exits-1-of-2': program(exits(2)),
  'upgrade-1': program(upgrade(1)),
  'upgrade-2': program(upgrade(2)),
  'upgrade-3': program(upgrade(3)),
  'client-upgrade': program(clientAfterUpgrade),
  'client-loss': program(clientAfterLoss),
  'client-flood': program(floodingClients),
  restore: program(restoreFile('stop')),
  'restore-after-kill': program(restoreFile('lose')),
  'restore-while-running': program(restoreWhileRunning),
  rewind: program(rewind),
  'recover-map': program(recoverMap),
  drill: program(drill),
  'rotate-secret-1': program(rotateSecret(1)),
  'rotate-secret-3': program(rotateSecret(3)),
  'bucket-access': program(bucketAccess),
  alerts: program(alerts),
}
const databasePrograms: Record<string, ProgramOf<Extent>> = {}
for (const count of [1, 2, 3]) {
  databasePrograms[`moves-${count}`] = program(moves(count), { storage: 's3' })
  databasePrograms[`moves-with-dump-${count}`] = program(movesWithDump(count))
  for (const [name, event] of Object.entries(databaseEvents)) {
    databasePrograms[`${name}-${count}`] = program(underEvent(event, count, false))
    databasePrograms[`${name}-${count}-kill`] = program(underEvent(event, count, true))
  }
}
const sample = [
  'isolated-majority',
  'isolated-alone',
  'kills-1-of-1',
  'either-of-two',
  'interfaces',
  'upgrade-1',
]
await runSuite<Extent>(
  { ...programs, ...databasePrograms },
  {
    full: { outageMs: 300_000, killCount: 5 },
    short: { outageMs: 100_000, killCount: 1 },
    usual: Object.keys(isDatabase(cloud) ? databasePrograms : programs),
    sample,
    laneCount: 2,
  },
)
