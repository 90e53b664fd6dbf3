/** Rollouts, kills and troubles of the database, while all links pass through it. The harness judges the owners and the writes. */
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease, type Version } from '../../../support/releases.ts'
import type { DatabaseEvent } from '../harness/database-faults.ts'
import { faultsOfAll, faultsOfOne, plan, seeded, suffer } from '../harness/faults.ts'
import { patienceMs } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { audit, watchEnsemble, withoutFailure } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'
import { begin, describeSince, recovered, type Extent } from './service.ts'

export const rollouts: StepsOf<Extent> = async (fleet, say, { rolloutCount }) => {
  const client = await begin(fleet)
  const assertNoRecovery = await watchEnsemble(fleet)
  const roll = async (): Promise<void> => {
    await fleet.roll()
    await fleet.written([client])
  }
  for (let count = 1; count <= rolloutCount; count += 1)
    say(await withoutFailure(fleet, `rollout ${count}`, roll))
  await recovered(fleet, client)
  await assertNoRecovery()
}

/** The first release with a tunnel has its mailboxes beside the objects, and creates them there if they are elsewhere. */
export function releases(first: Version | 'current'): StepsOf<Extent> {
  return async (fleet, say) => {
    await fleet.use(first)
    const client = await begin(fleet)
    const assertNoRecovery = await watchEnsemble(fleet)
    for (const version of [first === 'current' ? lastRelease : 'current', first] as const) {
      const begunMs = nowMs()
      await fleet.use(version)
      await fleet.roll()
      await recovered(fleet, client)
      say(`rollout of ${version}: ${describeSince(fleet, begunMs)}`)
    }
    await assertNoRecovery()
  }
}

export const kills: StepsOf<Extent> = async (fleet, say, { maxKillCount }) => {
  const random = seeded(say)
  const killing = (all: object) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => name.includes('killed')))
  const faults = [
    ...plan(random, killing(faultsOfOne), [[0, 5_000]]),
    ...plan(random, killing(faultsOfAll), [[0, 5_000]], ['leader']),
  ]
  const client = await begin(fleet)
  for (const fault of faults.slice(0, maxKillCount)) {
    const [assertNoRecovery, begunMs] = [await watchEnsemble(fleet), nowMs()]
    await suffer(fleet, fault, say)
    await recovered(fleet, client)
    if (fault.name in faultsOfOne) await assertNoRecovery()
    say(describeSince(fleet, begunMs))
  }
}

/** The server crashes, which empties the table of mailboxes, and starts again after this time. */
export function outage(forMs: number): DatabaseEvent {
  return (postgres) => ({
    keepsUpToMs: Infinity,
    async happen() {
      await postgres.stop('SIGQUIT')
      await sleep(forMs)
      await postgres.start()
    },
  })
}

/** The event hits while a replica holds a lock, and the other waits for it. */
export function through(eventOf: (extent: Extent) => DatabaseEvent): StepsOf<Extent> {
  return async (fleet, say, extent) => {
    const { history } = fleet
    const client = await begin(fleet)
    const prepared = await eventOf(extent)(fleet.server.postgres, fleet)
    const hold = async (): Promise<void> => {
      const sinceMs = nowMs()
      for (const id of fleet.ids) await fleet.call(id, 'hold')
      await until('the lock is held', () => history.of('long-lock', sinceMs).length > 0, patienceMs)
    }
    await hold()
    await recovered(fleet, client)
    const begunMs = nowMs()
    await prepared.happen()
    const [heldMs, backMs] = [history.of('long-lock').at(-1)!.atMs, nowMs()]
    await recovered(fleet, client)
    await hold()
    const resumedMs = history.of('result', backMs)[0]!.atMs
    say(
      `the database is down for ${seconds(backMs - begunMs)}, and the lock ends after ${seconds(heldMs - begunMs)}; ` +
        `writes resume ${seconds(resumedMs - backMs)} after its return`,
    )
    say(describeSince(fleet, begunMs))
    history.assertOneOwner('long-lock')
    say(`nothing is lost: ${await audit(fleet)}`)
  }
}
