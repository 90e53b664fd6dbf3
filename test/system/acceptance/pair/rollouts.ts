/** Rollouts of two replicas from the last release and back, under work that must happen once, with a kill while both versions run. */
import assert from 'node:assert/strict'
import { nowMs } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import type { Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { audit, watchEnsemble } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'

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
  await fleet.working()
  await fleet.settled()
  const id = fleet.ids.at(victim === 'old' ? 0 : -1)!
  const { role } = (await fleet.statusOf(id))!
  const assertNoRecovery = await watchEnsemble(fleet)
  const killedMs = nowMs()
  await fleet.kill([id])
  // As a Deployment does, without a wait for the others.
  await fleet.start()
  await fleet.written()
  const pause = seconds(fleet.history.longestPauseMs(killedMs))
  await assertNoRecovery()

  for (const one of fleet.ids.filter((other) => old.includes(other))) {
    if (fleet.ids.length < 3) await fleet.start()
    await fleet.stop([one])
  }
  assert.equal((await fleet.settled()).length, 2)
  await fleet.working()
  return `the kill of the ${victim} ${role} takes no recovery, and pauses ${pause}; ${await audit(fleet)}`
}

export function rolloutsWithKill(victim: Victim, runningCount: 2 | 3): StepsOf<unknown> {
  return async (fleet, say) => {
    fleet.workloads = ['owners', 'invoices']
    fleet.pauseMs = pauseMs
    await fleet.use(lastRelease)
    await fleet.start(2)
    await fleet.settled()
    await fleet.use('current')
    say(`from ${lastRelease}: ${await rollWithKill(fleet, victim, runningCount)}`)
    await fleet.use(lastRelease)
    say(`back to ${lastRelease}: ${await rollWithKill(fleet, victim, runningCount)}`)
  }
}
