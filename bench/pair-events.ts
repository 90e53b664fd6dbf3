/**
 * The parts of pair.ts that kill a replica shortly after another event: a stall, a restart or failover of the database, or the
 * crash of a third replica. Each trial has a new service, so that no backoff of an earlier trial applies.
 */
import { bundled } from '../test/support/processes/one-file.ts'
import { nowMs, sleep, until } from '../test/support/processes/waiting.ts'
import type { Cloud } from '../test/system/acceptance/harness/storage/server.ts'
import { databaseEvents } from '../test/system/acceptance/harness/database-faults.ts'
import { Fleet } from '../test/system/acceptance/harness/fleet.ts'
import { seconds } from '../test/system/acceptance/harness/history.ts'
import { median } from './harness.ts'
import { Load } from './pair-load.ts'
import type { Request } from './pair-replica.ts'

type Role = 'leader' | 'follower'

/** Kills the replica that had this role at the start, and returns the other's pause. `say` describes the trial. */
type Trial = (fleet: Fleet, role: Role, say: (text: string) => void) => Promise<number>

export interface PairEvent {
  readonly name: string
  readonly storage: Cloud
  readonly trial: Trial
}

/** A new pair has made its first uploads after this time. */
const warmUpMs = 5_000
/** Lanes begin this far apart, because starts take most of the CPU time. */
const staggerMs = 4_000
const patienceMs = 120_000

const between = (min: number, max: number): number => Math.round(min + Math.random() * (max - min))

async function rolesIn(fleet: Fleet, role: Role): Promise<{ victim: number; survivor: number }> {
  const ids = await fleet.settled()
  const [victim = 0, survivor = 0] = role === 'leader' ? ids : ids.toReversed()
  return { victim, survivor }
}

/** Both replicas serve orders during the event. Nothing replaces the victim. */
function underLoad(
  event: (fleet: Fleet, victim: number, say: (text: string) => void) => Promise<void>,
): Trial {
  return async (fleet, role, say) => {
    const { victim, survivor } = await rolesIn(fleet, role)
    const [lost = '', kept = ''] = [victim, survivor].map((id) => fleet.subnet.hostOf(id))
    const load = await Load.logIn(kept)
    try {
      for (const host of [lost, kept]) load.add(host)
      await sleep(warmUpMs + between(0, 500))
      await event(fleet, victim, say)
      load.remove(lost)
      const killedMs = nowMs()
      await fleet.kill([victim])
      await load.served()
      return load.longestPauseMs(kept, killedMs)
    } finally {
      for (const host of [lost, kept]) load.remove(host)
    }
  }
}

/** As before an out-of-memory kill: one to three stalls, each followed by a short run. */
const stalls = underLoad(async (fleet, victim, say) => {
  for (let left = 1 + Math.floor(3 * Math.random()); left > 0; left -= 1) {
    const [stallMs, runMs] = [between(500, 3_000), between(0, 500)]
    say(`stalls ${stallMs} ms, runs ${runMs} ms`)
    const resume = fleet.freeze(victim)
    await sleep(stallMs)
    resume()
    await sleep(runMs)
  }
})

const thirdCrashes = underLoad(async (fleet, _, say) => {
  await fleet.start()
  await fleet.settled()
  await sleep(2_000)
  await fleet.kill(fleet.ids.slice(-1))
  const waitMs = between(4_000, 6_000)
  say(`${waitMs} ms after the crash`)
  await sleep(waitMs)
})

/** The pair is idle, so only its own requests can notice the event. The first write follows the kill. */
function afterDatabase(event: (typeof databaseEvents)['restart']): Trial {
  return async (fleet, role) => {
    const prepared = await event(fleet.server.postgres, fleet)
    // So the event falls anywhere between two renewals of the lease.
    await sleep(warmUpMs + between(0, 10_000))
    const { victim, survivor } = await rolesIn(fleet, role)
    await prepared.happen()
    await sleep(3_000)
    const killedMs = nowMs()
    await fleet.kill([victim])
    const request: Request = { writeCount: 1 }
    const writes = (): Promise<boolean> =>
      fleet.ask(survivor, request, patienceMs).then(
        () => true,
        () => false,
      )
    await until('the survivor writes', writes, patienceMs)
    return nowMs() - killedMs
  }
}

export const pairEvents = {
  stalls: { name: 'stalls of 0.5 to 3 s and a kill', storage: 's3', trial: stalls },
  third: { name: 'a kill 4 to 6 s after a third has crashed', storage: 's3', trial: thirdCrashes },
  restart: {
    name: 'a kill 3 s after a restart of the database',
    storage: 'postgres',
    trial: afterDatabase(databaseEvents.restart),
  },
  failover: {
    name: 'a kill 3 s after a failover of the database',
    storage: 'postgres',
    trial: afterDatabase(databaseEvents.promotion),
  },
} satisfies Record<string, PairEvent>

/** Returns the pause, or `Infinity` if the trial fails. Prints a line for the trial on stderr. */
async function runTrial({ name, storage, trial }: PairEvent, role: Role): Promise<number> {
  const notes = [`${name}, of the ${role}`]
  const work = async (fleet: Fleet): Promise<number> => {
    fleet.program = await bundled('bench/pair-replica.ts')
    await fleet.start(2)
    await fleet.settled()
    return trial(fleet, role, (text) => void notes.push(text))
  }
  try {
    const pauseMs = await Fleet.run('ipv4', work, storage)
    console.error(`${notes.join('; ')}: ${seconds(pauseMs)}`)
    return pauseMs
  } catch (error) {
    console.error(`${notes.join('; ')}: ${String(error)}`)
    process.exitCode = 1
    return Infinity
  }
}

/** Runs `count` trials for each role, `laneCount` at a time. Returns a name and a summary for each role. */
export async function pausesAfter(
  event: PairEvent,
  count: number,
  laneCount: number,
): Promise<(readonly [name: string, summary: string])[]> {
  const roles: readonly Role[] = ['leader', 'follower']
  const waiting = Array.from({ length: count }, () => roles).flat()
  const pausesMs = { leader: [] as number[], follower: [] as number[] }
  const lanes = Array.from({ length: Math.min(laneCount, waiting.length) }, async (_, lane) => {
    await sleep(lane * staggerMs)
    for (let role = waiting.shift(); role !== undefined; role = waiting.shift())
      pausesMs[role].push(await runTrial(event, role))
  })
  await Promise.all(lanes)
  return roles.map((role) => {
    const timesMs = pausesMs[role].filter(Number.isFinite)
    const parts = [
      timesMs.length > 0 &&
        `median ${seconds(median(timesMs))}, at most ${seconds(Math.max(...timesMs))}, of ${timesMs.length}`,
      timesMs.length < count && `${count - timesMs.length} of ${count} trials fail`,
    ]
    return [`pause after ${event.name}, if it is the ${role}`, parts.filter(Boolean).join('; ')]
  })
}
