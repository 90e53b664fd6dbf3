/** Rollouts of two replicas from the last release and back, under work that must happen once, with a kill while both versions run. */
import assert from 'node:assert/strict'
import { nowMs } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { working } from '../registry/crashes.ts'
import { releasedReplica, type Fleet } from '../registry/fleet.ts'
import { seconds } from '../registry/history.ts'
import type { StepsOf } from '../registry/program.ts'

/** `old` is the version that a rollout replaces. */
type Victim = 'old' | 'new'

/** Each replica's pause between two locks, and between two invoices. */
const pauseMs = 50

/** Replaces both replicas with `fleet.program`, and kills one while so many run. Returns a summary. */
async function rollWithKill(fleet: Fleet, victim: Victim, runningCount: 2 | 3): Promise<string> {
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
  assert.equal(
    (await fleet.statusOf(fleet.ids[0]!))?.ensembleId,
    ensembleId,
    `the kill of the ${victim} ${role} has taken a recovery`,
  )

  for (const one of fleet.ids.filter((other) => old.includes(other))) {
    if (fleet.ids.length < 3) await fleet.start()
    await fleet.stop([one])
  }
  assert.equal((await fleet.settled()).length, 2)
  await working(fleet)
  return `the kill of the ${victim} ${role} takes no recovery, and pauses ${pause}; ${await fleet.audit()}`
}

export function rolloutsWithKill(victim: Victim, runningCount: 2 | 3): StepsOf<unknown> {
  return async (fleet, say) => {
    const [current, released] = [fleet.program, await releasedReplica()]
    fleet.invoices = 'plain'
    fleet.pauseMs = pauseMs
    fleet.program = released
    await fleet.start(2)
    await fleet.settled()
    fleet.program = current
    say(`from ${lastRelease}: ${await rollWithKill(fleet, victim, runningCount)}`)
    fleet.program = released
    say(`back to ${lastRelease}: ${await rollWithKill(fleet, victim, runningCount)}`)
  }
}
