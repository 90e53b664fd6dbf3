/**
 * What happens to a database and not to a bucket, under replicas that write invoices and a counter. While one replica keeps its
 * data, nothing may be lost. Otherwise only what the database has lost may be.
 */
import assert from 'node:assert/strict'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import type { DatabaseEvent } from '../harness/database-faults.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { audit } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'

/**
 * With `killsLeader`, the leader is killed as the event begins, and an empty replica starts when the database is back. Without it,
 * several replicas keep their lock and their leadership.
 */
export function underEvent(
  event: DatabaseEvent,
  replicaCount: number,
  killsLeader: boolean,
): StepsOf<unknown> {
  return async (fleet, say) => {
    const { history } = fleet
    fleet.workloads = ['owners', 'invoices']
    fleet.pauseMs = 100
    await fleet.start(replicaCount)
    await fleet.working()
    const prepared = await event(fleet.server.postgres, fleet)
    const [leader = 0] = await fleet.settled()
    for (const id of fleet.ids) await fleet.call(id, 'hold')
    await fleet.working()
    // Only a lock that the log has recorded outlasts an outage, and that takes up to a second (L7).
    const heldMs = (): number => nowMs() - (history.of('long-lock')[0]?.atMs ?? Infinity)
    await until('the lock has been held for two seconds', () => heldMs() > 2_000, patienceMs)
    const begunMs = nowMs()
    await Promise.all([fleet.kill(killsLeader ? [leader] : []), prepared.happen()])
    const tookMs = nowMs() - begunMs
    if (killsLeader) await fleet.start()
    await fleet.written()
    await fleet.working()
    await fleet.settled()

    const endedMs = nowMs()
    await until('a replica leads', () => history.of('leadership', endedMs).length > 0, patienceMs)
    say(
      `the event takes ${seconds(tookMs)}. Writes pause for ${seconds(history.longestPauseMs(begunMs, 'result'))}, and ${history.of('failure', begunMs).length} calls fail`,
    )
    history.assertOneOwner('long-lock')
    if (!killsLeader && replicaCount > 1) {
      await until('the lock is held', () => history.of('long-lock', endedMs).length > 0)
      for (const type of ['long-lock', 'leadership'] as const) history.assertKept(type, begunMs)
      say('the lock and the leadership stay')
    }
    if (killsLeader && replicaCount === 1 && prepared.keepsUpToMs < Infinity)
      say(judgeLoss(fleet, leader, prepared.keepsUpToMs))
    else say(`nothing is lost: ${await audit(fleet)}`)
  }
}

/** Compares what the only replica has confirmed with what its successor has found. The history then continues without the former. */
function judgeLoss({ history }: Fleet, killed: number, keepsUpToMs: number): string {
  const split = <T extends { readonly id: number }>(all: readonly T[]): [T[], T] => [
    all.filter(({ id }) => id === killed),
    all.find(({ id }) => id !== killed)!,
  ]
  const [counts, nextCount] = split(history.of('count'))
  const [invoices, nextInvoice] = split(
    history.of('result').filter(({ kind }) => kind === 'invoice'),
  )
  const [locks, nextLock] = split(history.of('lock'))
  const lost = [
    ...counts.filter(({ count }) => count >= nextCount.count),
    ...invoices.filter(({ key }) => key >= nextInvoice.key),
  ]
  const doTokensRise = locks.every(({ token }) => token < nextLock.token)
  const kept = lost.filter(({ atMs }) => atMs < keepsUpToMs)
  assert.deepEqual(kept, [], 'writes are lost that the database has kept')
  assert(doTokensRise || keepsUpToMs === 0, 'the tokens have fallen')
  history.forget(killed)
  return `lost with the only replica: ${lost.length} of ${counts.length + invoices.length} writes; the tokens ${doTokensRise ? 'rise' : 'fall or repeat'}`
}
