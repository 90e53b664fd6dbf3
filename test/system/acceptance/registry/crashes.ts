/** Replicas that are killed, or end by an exception, while they write invoices. Their successors get new disks. */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import type { Fleet } from './fleet.ts'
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
    await until(`a ${wanted} runs`, () =>
      history.of('run', begunMs).some(({ kind }) => kind === wanted),
    )
  const sinceMs = nowMs()
  await until(`the next ${next}`, () => history.of(next, sinceMs).length > 0)
}

/** Durable work survives the loss of machines, of which the leader's is always one. */
export function kills(lostCount: number, replicaCount: number): Steps {
  return async (fleet, say, { killCount }) => {
    fleet.invoices = 'durable'
    // The counter under the lock is not durable.
    fleet.mayLose = [0, Infinity]
    await fleet.start(replicaCount)
    for (let round = 0; round < killCount; round += 1) {
      const lost = (await fleet.settled()).slice(0, lostCount)
      await working(fleet, round % 2 === 0 ? 'result' : 'run')
      // Two kills come at once. The others are spread over the interval of the uploads.
      if (round >= 2) await sleep((round * 530) % 1_100)
      await fleet.lose(lost)
      await fleet.start(lostCount)
      await fleet.written()
      await fleet.audit()
    }
    fleet.mayLose = [0, nowMs()]
    await working(fleet)
    say(`${killCount} kills of ${lostCount} of ${replicaCount}: ${await fleet.audit()}`)
  }
}

/** After a rollout, a pair loses its leader and then its follower to SIGKILL. No call fails, and no plain write is lost. */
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

/** Work that is not durable survives an exception in all replicas at the same time, and then `process.exit()`. */
export function exitsOfAll(replicaCount: number): Steps {
  return async (fleet, say) => {
    fleet.invoices = 'plain'
    await fleet.start(replicaCount)
    for (const how of ['throw', 'exit'] as const) {
      await fleet.settled()
      await working(fleet)
      const begunMs = nowMs()
      await fleet.crash(fleet.ids, how)
      const took = seconds(nowMs() - begunMs)
      await fleet.start(replicaCount)
      await working(fleet)
      say(`${how} ends ${replicaCount} replicas in ${took}: ${await fleet.audit()}`)
    }
  }
}

/** The same for either replica of a pair. */
export function exitsOfOne(after: 'start' | 'rollout'): Steps {
  return async (fleet, say) => {
    fleet.invoices = 'plain'
    await fleet.start()
    for (const [how, isLeader] of [
      ['throw', true],
      ['exit', false],
    ] as const) {
      await fleet.start()
      if (after === 'rollout') await fleet.roll()
      await working(fleet)
      const ids = await fleet.settled()
      const [victim = 0, survivor = 0] = isLeader ? ids : ids.toReversed()
      const { ensembleId } = (await fleet.statusOf(survivor))!
      await fleet.crash([victim], how)
      await working(fleet)
      await fleet.written()
      assert.equal((await fleet.statusOf(survivor))?.ensembleId, ensembleId, 'it took a recovery')
      say(`${how} in the ${isLeader ? 'leader' : 'follower'}: ${await fleet.audit()}`)
    }
  }
}
