/**
 * A pair under kills, pauses and partitions, one at a time. The calls of its clients must be linearizable, as the checks of
 * the fault tests decide, and no fault may take a recovery. The frame of the program judges the owners of the lock.
 */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { bundled } from '../../../support/processes/one-file.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { seed } from '../../../support/seed.ts'
import { checkEvidence } from '../../faults/oracle.ts'
import { Random } from '../../faults/random.ts'
import type { ZnodeRead } from '../../faults/read-all.ts'
import { readRecordings } from '../../faults/recorder.ts'
import { kills, silences } from '../registry/faults.ts'
import { pairingMs, type Fleet } from '../registry/fleet.ts'
import { seconds } from '../registry/history.ts'
import type { StepsOf } from '../registry/program.ts'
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
async function judge(fleet: Fleet, say: (line: string) => void): Promise<void> {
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
  const files = readdirSync(fleet.folder).filter((name) => name.endsWith('.calls'))
  const recorded = readRecordings(files.map((name) => join(fleet.folder, name)))
  assert.deepEqual(checkEvidence({ ...recorded, contents }, say).slice(0, 20), [])
}

export const histories: StepsOf<Extent> = async (fleet, say, { maxFaultCount }) => {
  const random = new Random(seed)
  say(`SEED=${seed}`)
  const all = Object.entries({ ...kills, ...silences }).flatMap(([name, fault]) =>
    ['leader', 'follower'].map((role) => ({ name, fault, role })),
  )
  const plan = random.shuffled(all).slice(0, maxFaultCount)

  fleet.program = await bundled('test/system/acceptance/pair/recording-replica.ts')
  // So one of the two has the lock at most faults.
  fleet.pauseMs = 5
  await fleet.start(2)
  const [first = 0] = await fleet.settled()
  const { ensembleId } = (await fleet.statusOf(first))!
  await ask(fleet, first, 'prepare')
  for (const id of fleet.ids) await ask(fleet, id, 'begin')
  for (const { name, fault, role } of plan) {
    await progress(fleet, fleet.ids)
    const ids = await fleet.settled()
    const [victim = 0, other = 0] = role === 'leader' ? ids : ids.toReversed()
    const [fromMs, upToMs] = random.pick(durationsMs)
    const durationMs = random.integer(fromMs, upToMs)
    const end = await fault(fleet, victim, [other])
    await sleep(durationMs)
    const endedMs = nowMs()
    await end()
    const started = fleet.ids.find((id) => id !== other)!
    if (name in kills) await ask(fleet, started, 'begin')
    await progress(fleet, fleet.ids)
    await fleet.settled(pairingMs)
    say(
      `the ${role} ${name}: ${seconds(durationMs)}, and a pair ${seconds(nowMs() - endedMs)} later`,
    )
    assert.equal((await fleet.statusOf(other))?.ensembleId, ensembleId, 'it took a recovery')
  }
  await judge(fleet, say)
}
