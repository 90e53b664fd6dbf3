/**
 * All replicas are cut off with a lock and the leadership, and keep running beside their replacement. Whatever happens to the
 * service meanwhile, they give up both before the replacement gets them.
 */
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { databaseEvents, type DatabaseEvent } from '../harness/database-faults.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { move, restoring, revokeKey, run } from '../harness/operator.ts'
import type { StepsOf } from '../harness/program.ts'
import type { Ownership } from '../harness/replica/calls.ts'

/** Is called before anybody has the lock, and returns what happens after the cut. */
type Interlude = (fleet: Fleet) => Promise<() => unknown> | (() => unknown)

/** The data goes back to a time without the lock. */
async function goBack(fleet: Fleet, happen: () => Promise<unknown>): Promise<void> {
  await happen()
  fleet.mayLose = [0, nowMs()]
}

function successor(ending: 'stop' | 'kill'): Interlude {
  return (fleet) => async () => {
    const ids = await fleet.launch()
    await fleet.written(ids)
    await fleet[ending](ids)
  }
}

function inDatabase(event: DatabaseEvent): Interlude {
  return async (fleet) => {
    const prepared = await event(fleet.server.postgres, fleet)
    return () => goBack(fleet, () => prepared.happen())
  }
}

export const interludes = {
  nothing: () => () => undefined,
  'stopped-successor': successor('stop'),
  'killed-successor': successor('kill'),
  'new-key': (fleet) => () => revokeKey(fleet),
  rewind(fleet) {
    const command = restoring('backups rewind').replace('15m', new Date().toISOString())
    return () => goBack(fleet, () => run(fleet, command))
  },
  reset: (fleet) => () => goBack(fleet, () => run(fleet, restoring('backups reset'))),
  async restore(fleet) {
    await run(fleet, restoring('export "$ENSEMBLE" monday'))
    const command = restoring('backups restore "$ENSEMBLE" monday')
    return () => goBack(fleet, () => run(fleet, command))
  },
  dump: inDatabase(databaseEvents.dump),
  promotion: inDatabase(databaseEvents.promotion),
  async move(fleet) {
    const { url } = await fleet.addServer('postgres')
    return () => move(fleet, url)
  },
} satisfies Record<string, Interlude>

export function cutOffOwners(replicaCount: number, interlude: Interlude): StepsOf<unknown> {
  return async (fleet, say) => {
    const { history, subnet } = fleet
    // So the counter's lock is free at the cut.
    fleet.pauseMs = Infinity
    await fleet.start()
    const happen = await interlude(fleet)
    if (replicaCount > 1) await fleet.start(replicaCount - 1)
    const old = await fleet.settled()
    await fleet.call(old.at(-1)!, 'hold')
    await until('a replica has the lock', () => history.of('long-lock').length > 0)
    for (const id of old) subnet.cutOff(id)
    const cutMs = nowMs()
    await happen()

    const [next = 0] = await fleet.launch()
    await fleet.call(next, 'hold')
    const first = (type: Ownership | 'count') => history.of(type).find(({ id }) => id === next)
    const awaited = ['count', 'long-lock', 'leadership'] as const
    await until('the replacement owns both', () => awaited.every(first), patienceMs)
    const keptMs = history.of('long-lock').findLast(({ id }) => id !== next)!.atMs
    const [kept, written, taken] = [keptMs, first('count')!.atMs, first('long-lock')!.atMs].map(
      (atMs) => seconds(atMs - cutMs),
    )
    say(
      `the lock is kept for ${kept}; the replacement writes after ${written}, and gets it after ${taken}`,
    )
    // An owner that has not given up acts once more in this time.
    await sleep(1_000)
    await fleet.kill(old)
    history.assertOneOwner('long-lock')
  }
}
