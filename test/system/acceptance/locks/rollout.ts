/** A service of the last release rolls to this version and back. A client of that release contends throughout. */
import assert from 'node:assert/strict'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { lastRelease, type Version } from '../../../support/releases.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import type { StepsOf } from '../harness/program.ts'

/** Replaces both replicas with this version. One of them is killed while both versions run. */
async function rollWithKill(fleet: Fleet, version: Version | 'current'): Promise<void> {
  const [first = 0, second = 0] = fleet.ids
  await fleet.use(version)
  await fleet.start()
  await fleet.settled()
  await fleet.kill([first])
  await fleet.start()
  await fleet.stop([second])
  await fleet.settled()
}

export const rollout: StepsOf<unknown> = async (fleet, say) => {
  const { history } = fleet
  fleet.workloads = ['locks']
  const isOfTable = ({ token }: { readonly token: bigint }): boolean => (token & 0x8000_0000n) > 0
  const untilAllUseTable = (client: number): Promise<unknown> => {
    const sinceMs = nowMs()
    const hasLock = (id: number): boolean =>
      history.of('lock', sinceMs).some((one) => one.id === id && isOfTable(one))
    const haveLocks = (): boolean => [...fleet.ids, client].every(hasLock)
    return until('all get locks from the table', haveLocks, patienceMs)
  }
  await fleet.use(lastRelease)
  await fleet.start(2)
  const client = fleet.startClient().id
  await fleet.written([...fleet.ids, client])
  await fleet.settled()

  await rollWithKill(fleet, 'current')
  await untilAllUseTable(client)
  say(`from ${lastRelease}: all get locks, also its client`)

  await rollWithKill(fleet, lastRelease)
  await untilAllUseTable(client)
  const refusals = history.of('failure').filter(({ code }) => code === 'NO_AUTH')
  assert.deepEqual(refusals, [], 'a rollout has made a lock fail')
  say(`back to ${lastRelease}: all get locks`)
}
