/** Rollouts, kills and troubles of the database, while all links pass through it. The harness judges the owners and the writes. */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import type { DatabaseEvent } from '../harness/database-faults.ts'
import { faultsOfAll, faultsOfOne, plan, seeded, suffer } from '../harness/faults.ts'
import { pairingMs, patienceMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { audit, watchEnsemble, withoutFailure } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'

export interface Extent {
  readonly rolloutCount: number
  readonly maxKillCount: number
  readonly outageMs: number
}

/** Each process's pause between two locks, and between two invoices. */
const pauseMs = 500

/** Starts a pair and a client as on Heroku, which takes no option. Returns the client. */
async function begin(fleet: Fleet): Promise<number> {
  fleet.variables = { ...fleet.variables, DYNO: 'web.1' }
  fleet.workloads = ['owners', 'invoices']
  fleet.pauseMs = pauseMs
  await fleet.start(2)
  const client = fleet.startClient().id
  await recovered(fleet, client)
  return client
}

/** Waits until all three work, and the replicas are a pair. Throws unless their link passes through the database. */
async function recovered(fleet: Fleet, client: number): Promise<void> {
  await fleet.written([...fleet.ids, client])
  await fleet.working()
  for (const id of await fleet.settled(pairingMs)) {
    const { peers } = (await fleet.statusOf(id))!
    assert.deepEqual(new Set(peers.flatMap(({ route }) => route ?? [])), new Set(['database']))
  }
}

function describeSince({ history }: Fleet, begunMs: number): string {
  const pause = seconds(history.longestPauseMs(begunMs, 'result'))
  return `writes pause for ${pause}, and ${history.of('failure', begunMs).length} calls fail`
}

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
    history.assertOneOwner('long-lock')
    say(`nothing is lost: ${await audit(fleet)}`)
  }
}
