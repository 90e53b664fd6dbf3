/** Replicas that are killed, or end by an exception, while they write invoices. Their successors get new disks. */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { patienceMs, type Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import type { StepsOf } from './program.ts'

type Steps = StepsOf<{ readonly killCount: number }>

/** Waits until each kind of run has started again, and then until the next result or start. */
export async function working(
  { history }: Fleet,
  next: 'result' | 'run' = 'result',
): Promise<void> {
  const begunMs = nowMs()
  for (const wanted of ['mail', 'reminder', 'job'])
    await until(
      `a ${wanted} runs`,
      () => history.of('run', begunMs).some(({ kind }) => kind === wanted),
      patienceMs,
    )
  const sinceMs = nowMs()
  await until(`the next ${next}`, () => history.of(next, sinceMs).length > 0)
}

/** All work survives the loss of machines, of which the leader's is always one. */
export function kills(lostCount: number, replicaCount: number): Steps {
  return async (fleet, say, { killCount }) => {
    fleet.invoices = 'plain'
    await fleet.start(replicaCount)
    for (let round = 0; round < killCount; round += 1) {
      const lost = (await fleet.settled()).slice(0, lostCount)
      await working(fleet, round % 2 === 0 ? 'result' : 'run')
      // Two kills come at once. The others are spread over the pause between two invoices.
      if (round >= 2) await sleep((round * 530) % 1_100)
      await fleet.lose(lost)
      await fleet.start(lostCount)
      await fleet.written()
      await fleet.audit()
    }
    await working(fleet)
    say(`${killCount} kills of ${lostCount} of ${replicaCount}: ${await fleet.audit()}`)
  }
}

/** After a rollout, a pair loses its leader and then its follower to SIGKILL. No call fails, and no write is lost. */
export const eitherOfTwo: Steps = async (fleet, say) => {
  await fleet.start(2)
  await fleet.roll()
  for (const role of ['leader', 'follower']) {
    const ids = await fleet.settled()
    const [victim = 0, survivor = 0] = role === 'leader' ? ids : ids.toReversed()
    const { ensembleId } = (await fleet.statusOf(survivor))!
    const session = await fleet.ask(survivor, 'session', 20_000)
    const killedMs = nowMs()
    await fleet.kill([victim])
    const resumedMs = await fleet.written()
    assert.equal((await fleet.statusOf(survivor))?.ensembleId, ensembleId, 'it took a recovery')
    assert.equal(await fleet.ask(survivor, 'session', 20_000), session, 'the session has ended')
    say(`a write ${seconds(resumedMs - killedMs)} after the kill of the ${role}`)
    if (role === 'leader') await fleet.start()
  }
  assert.deepEqual(fleet.history.of('failure'), [])
}

/** An exception in the leader, and then `process.exit()` in the other replica, are like kills. A pair takes no recovery. */
export function exits(replicaCount: 1 | 2): Steps {
  return async (fleet, say) => {
    fleet.invoices = 'plain'
    await fleet.start(replicaCount)
    for (const how of ['throw', 'exit'] as const) {
      await working(fleet)
      const victim = (await fleet.settled()).at(how === 'throw' ? 0 : -1)!
      const { ensembleId } = (await fleet.statusOf(victim))!
      await fleet.crash([victim], how)
      await fleet.start()
      await working(fleet)
      const next = (await fleet.statusOf(fleet.ids[0]!))?.ensembleId
      if (replicaCount === 2) assert.equal(next, ensembleId, 'it took a recovery')
      say(`after ${how}: ${await fleet.audit()}`)
    }
  }
}
