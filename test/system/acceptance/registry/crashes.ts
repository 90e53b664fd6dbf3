/** Replicas that are killed, or end by an exception, while they write invoices. Their successors get new disks. */
import assert from 'node:assert/strict'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { seconds } from '../harness/history.ts'
import { audit, watchEnsemble } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'

type Steps = StepsOf<{ readonly killCount: number }>

/** All work survives the loss of machines, of which the leader's is always one. */
export function kills(lostCount: number, replicaCount: number): Steps {
  return async (fleet, say, { killCount }) => {
    fleet.workloads = ['owners', 'invoices']
    await fleet.start(replicaCount)
    for (let round = 0; round < killCount; round += 1) {
      const lost = (await fleet.settled()).slice(0, lostCount)
      await fleet.working(round % 2 === 0 ? 'result' : 'run')
      // Two kills come at once. The others are spread over the pause between two invoices.
      if (round >= 2) await sleep((round * 530) % 1_100)
      await fleet.lose(lost)
      await fleet.start(lostCount)
      await fleet.written()
      await audit(fleet)
    }
    await fleet.working()
    say(`${killCount} kills of ${lostCount} of ${replicaCount}: ${await audit(fleet)}`)
  }
}

/** After a rollout, a pair loses its leader and then its follower to SIGKILL. No call fails, and no write is lost. */
export const eitherOfTwo: Steps = async (fleet, say) => {
  await fleet.start(2)
  await fleet.roll()
  for (const role of ['leader', 'follower']) {
    const ids = await fleet.settled()
    const [victim = 0, survivor = 0] = role === 'leader' ? ids : ids.toReversed()
    const assertNoRecovery = await watchEnsemble(fleet)
    const session = await fleet.call(survivor, 'session')
    const killedMs = nowMs()
    await fleet.kill([victim])
    const resumedMs = await fleet.written()
    await assertNoRecovery()
    assert.equal(await fleet.call(survivor, 'session'), session, 'the session has ended')
    say(`a write ${seconds(resumedMs - killedMs)} after the kill of the ${role}`)
    if (role === 'leader') await fleet.start()
  }
  assert.deepEqual(fleet.history.of('failure'), [])
}

/** An exception in the leader, and then `process.exit()` in the other replica, are like kills. A pair takes no recovery. */
export function exits(replicaCount: 1 | 2): Steps {
  return async (fleet, say) => {
    fleet.workloads = ['owners', 'invoices']
    await fleet.start(replicaCount)
    for (const how of ['throw', 'exit'] as const) {
      await fleet.working()
      const victim = (await fleet.settled()).at(how === 'throw' ? 0 : -1)!
      const assertNoRecovery = await watchEnsemble(fleet)
      await fleet.crash([victim], how)
      await fleet.start()
      await fleet.working()
      if (replicaCount === 2) await assertNoRecovery()
      say(`after ${how}: ${await audit(fleet)}`)
    }
  }
}
