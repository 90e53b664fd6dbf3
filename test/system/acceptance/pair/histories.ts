/**
 * A pair under kills, pauses and partitions, one at a time. The calls of its clients must be linearizable, as the checks of
 * the fault tests decide, and no fault may take a recovery. The harness judges the owners of the lock.
 */
import assert from 'node:assert/strict'
import { bundled } from '../../../support/processes/one-file.ts'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { checkEvidence } from '../../faults/oracle.ts'
import type { ZnodeRead } from '../../faults/read-all.ts'
import { faultsOfOne, plan, seeded, silences, suffer } from '../harness/faults.ts'
import { pairingMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { watchEnsemble } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'
import type { Say } from '../harness/runner.ts'
import type { Request } from './recording-replica.ts'

export interface Extent {
  /** Without a limit, each fault hits the leader once, and the follower once. */
  readonly maxFaultCount: number
}

/** Around the moment of the casting vote, after it, and beyond a session's timeout. */
const durationsMs = [
  [500, 3_000],
  [3_000, 6_000],
  [12_000, 16_000],
] as const

const ask = <Answer>(fleet: Fleet, id: number, request: Request): Promise<Answer> =>
  fleet.ask(id, request, 60_000)

/** Waits until the clients of each of these replicas have written again. */
async function progress(fleet: Fleet, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    const before = await ask<number>(fleet, id, 'count')
    await until(
      `the clients of ${id} write`,
      async () => (await ask<number>(fleet, id, 'count')) > before + 20,
    )
  }
}

/** Ends the clients, and checks their calls. */
async function judgeCalls(fleet: Fleet, say: Say): Promise<void> {
  await Promise.all(fleet.ids.map((id) => ask(fleet, id, 'end')))
  const readAll = (id: number): Promise<ZnodeRead[]> => ask(fleet, id, 'read-all')
  // A read fails if an ephemeral is deleted during it.
  await until('the ephemerals of ended sessions are deleted', () =>
    readAll(fleet.ids[0]!).then(
      (all) => all.every(({ owner }) => owner === null),
      () => false,
    ),
  )
  const contents = new Map<number, ZnodeRead[]>()
  for (const id of fleet.ids) contents.set(id, await readAll(id))
  assert.deepEqual(checkEvidence({ ...fleet.recordings(), contents }, say).slice(0, 20), [])
}

export const histories: StepsOf<Extent> = async (fleet, say, { maxFaultCount }) => {
  const faults = plan(seeded(say), faultsOfOne, durationsMs).slice(0, maxFaultCount)
  fleet.program = await bundled('test/system/acceptance/pair/recording-replica.ts')
  // So one of the two has the lock at most faults.
  fleet.pauseMs = 5
  await fleet.start(2)
  const [first = 0] = await fleet.settled()
  const assertNoRecovery = await watchEnsemble(fleet)
  await ask(fleet, first, 'prepare')
  for (const id of fleet.ids) await ask(fleet, id, 'begin')
  for (const fault of faults) {
    await progress(fleet, fleet.ids)
    const { ids } = fleet
    const victim = await suffer(fleet, fault, say)
    const endedMs = nowMs()
    const started = fleet.ids.find((id) => id === victim || !ids.includes(id))!
    if (!(fault.name in silences)) await ask(fleet, started, 'begin')
    await progress(fleet, fleet.ids)
    await fleet.settled(pairingMs)
    say(`they are a pair ${seconds(nowMs() - endedMs)} after both have written again`)
    await assertNoRecovery()
  }
  await judgeCalls(fleet, say)
}
