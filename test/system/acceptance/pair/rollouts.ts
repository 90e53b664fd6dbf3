/** Rollouts of two replicas from a release and back, under durable work, with a kill while both versions run. */
import assert from 'node:assert/strict'
import { nowMs } from '../../../support/processes/waiting.ts'
import { working } from '../registry/crashes.ts'
import { replicaBeforePairs, replicaWithPairs, type Fleet } from '../registry/fleet.ts'
import { seconds } from '../registry/history.ts'
import type { StepsOf } from '../registry/program.ts'

/** `old` is the version that a rollout replaces. */
type Victim = 'old' | 'new'

/** A replica of 0.8.0 asks for no casting vote, so it can need a recovery. */
const releases = {
  '0.8.0': { program: replicaBeforePairs, mayRecover: true },
  '0.9.0': { program: replicaWithPairs, mayRecover: false },
}
type Version = keyof typeof releases

/** The leader uploads every 10 s. The rest is for a busy machine. */
const maxLostMs = 20_000

/** Replaces both replicas with `fleet.program`, and kills one while so many run. Returns a summary. */
async function rollWithKill(
  fleet: Fleet,
  version: Version,
  victim: Victim,
  runningCount: 2 | 3,
): Promise<string> {
  const old = fleet.ids
  await fleet.start()
  await fleet.settled()
  if (runningCount === 2) await fleet.stop(old.slice(0, 1))
  await working(fleet)
  await fleet.settled()
  const id = fleet.ids.at(victim === 'old' ? 0 : -1)!
  const { role, ensembleId } = (await fleet.statusOf(id))!
  const killedMs = nowMs()
  await fleet.kill([id])
  // As a Deployment does, without a wait for the others.
  await fleet.start()
  await fleet.written()
  const pause = seconds(fleet.history.longestPauseMs(killedMs))
  // Only a recovery may lose plain writes.
  const hasRecovered = (await fleet.statusOf(fleet.ids[0]!))?.ensembleId !== ensembleId
  assert(
    !hasRecovered || releases[version].mayRecover,
    `the kill of the ${victim} ${role} has taken a recovery`,
  )
  if (hasRecovered) fleet.mayLose = [fleet.mayLose[0] || killedMs - maxLostMs, nowMs()]

  for (const one of fleet.ids.filter((other) => old.includes(other))) {
    if (fleet.ids.length < 3) await fleet.start()
    await fleet.stop([one])
  }
  assert.equal((await fleet.settled()).length, 2)
  await working(fleet)
  const how = hasRecovered ? 'a recovery' : 'no recovery'
  return `the kill of the ${victim} ${role} takes ${how}, and pauses ${pause}; ${await fleet.audit()}`
}

export function rolloutsWithKill(
  version: Version,
  victim: Victim,
  runningCount: 2 | 3,
): StepsOf<unknown> {
  return async (fleet, say) => {
    const [current, released] = [fleet.program, await releases[version].program()]
    fleet.invoices = 'durable'
    fleet.program = released
    await fleet.start(2)
    await fleet.settled()
    fleet.program = current
    say(`from ${version}: ${await rollWithKill(fleet, version, victim, runningCount)}`)
    fleet.program = released
    say(`back to ${version}: ${await rollWithKill(fleet, version, victim, runningCount)}`)
  }
}
