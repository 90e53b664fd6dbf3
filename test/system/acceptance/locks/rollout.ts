/** A rollout from the last release, a rollback, and a second rollout with the switch to the lock table. An older client contends throughout. */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { patienceMs, releasedReplica, type Fleet } from '../registry/fleet.ts'
import type { StepsOf } from '../registry/program.ts'

export const script = 'test/system/acceptance/locks/locking-replica.ts'

/** Replaces both replicas with `program`. One of them is killed while both versions run. */
async function rollWithKill(fleet: Fleet, program: string): Promise<void> {
  const [first = 0, second = 0] = fleet.ids
  fleet.program = program
  await fleet.start()
  await fleet.settled()
  await fleet.kill([first])
  await fleet.start()
  await fleet.stop([second])
  await fleet.settled()
}

export const rollout: StepsOf<unknown> = async (fleet, say) => {
  const { history, program: current, variables } = fleet
  const released = await releasedReplica(script)
  const hasSwitched = (): boolean =>
    history.of('lock').some(({ token }) => (token & 0x8000_0000n) > 0)
  fleet.program = released
  await fleet.start(2)
  const client = fleet.startClient().id
  await fleet.written([client])
  await fleet.settled()

  await rollWithKill(fleet, current)
  await rollWithKill(fleet, released)
  await fleet.written([...fleet.ids, client])
  assert(!hasSwitched())
  say(`from ${lastRelease} and back`)

  fleet.variables = { ...variables, LOCK_SWITCH_MS: '5000' }
  await rollWithKill(fleet, current)
  await until('the locks switch to the table', hasSwitched, patienceMs)
  const isRefused = (): boolean =>
    history.of('failure').some(({ id, code }) => id === client && code === 'NO_AUTH')
  await until('the older client is refused', isRefused)
  const [leader = 0] = await fleet.settled()
  await fleet.kill([leader])
  await fleet.start()

  const sinceMs = nowMs()
  Object.assign(fleet, { program: released, variables })
  const late = await fleet.launch()
  await sleep(10_000)
  await fleet.written(fleet.ids.filter((id) => !late.includes(id)))
  const old = history.of('lock', sinceMs).filter(({ id }) => id === client || late.includes(id))
  assert.deepEqual(old, [], `a process of ${lastRelease} got a lock after the switch`)
  say('after the switch, the older client and an older replica get no lock')
}
