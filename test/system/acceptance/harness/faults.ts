/** The table of faults that hit one replica of a fleet, or all of them, and the means to draw and inflict them. */
import { sleep } from '../../../support/processes/waiting.ts'
import { seed } from '../../../support/seed.ts'
import { Random } from '../../faults/random.ts'
import { pairingMs, type Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import type { Say } from './runner.ts'

/** Begins a fault, and returns the function that ends it. That waits until a replica which it starts has written. */
type Fault = (
  fleet: Fleet,
  victim: number,
  others: readonly number[],
) => Promise<() => unknown> | (() => unknown)

type FaultOfAll = (fleet: Fleet) => ReturnType<Fault>

const kills = {
  async 'is killed, and replaced'(fleet, victim) {
    await fleet.kill([victim])
    return () => fleet.start()
  },
  async 'is killed, and restarts'(fleet, victim) {
    await fleet.kill([victim])
    return () => fleet.restart(victim)
  },
} satisfies Record<string, Fault>

/** The victim keeps its process, and so all that it believes. */
export const silences = {
  'is frozen': (fleet, victim) => fleet.freeze(victim),
  'cannot send to its peers'({ subnet }, victim, others) {
    const endings = others.map((other) => subnet.blackhole(victim, subnet.hostOf(other)))
    return () => {
      for (const end of endings) end()
    }
  },
  'cannot send to its storage': ({ subnet }, victim) => subnet.blackhole(victim, subnet.gateway),
  'is cut off'({ subnet }, victim) {
    subnet.cutOff(victim)
    return () => subnet.reconnect(victim)
  },
} satisfies Record<string, Fault>

export const faultsOfOne = { ...kills, ...silences }

/** Silences all replicas, which then keep running beside their replacements until the end of the fault. */
function replacing(silence: (fleet: Fleet, id: number) => () => void): FaultOfAll {
  return async (fleet) => {
    const { ids } = fleet
    const endings = ids.map((id) => silence(fleet, id))
    await fleet.start(ids.length)
    return async () => {
      for (const end of endings) end()
      await fleet.written(ids)
      await fleet.stop(ids)
    }
  }
}

export const faultsOfAll = {
  async 'are killed in turn, and replaced'(fleet) {
    const { ids } = fleet
    for (const id of ids) {
      await fleet.written([id])
      await fleet.kill([id])
    }
    return () => fleet.start(ids.length)
  },
  async 'are killed, and restart'(fleet) {
    const { ids } = fleet
    await fleet.kill(ids)
    return () => Promise.all(ids.map((id) => fleet.restart(id)))
  },
  'lose their storage': (fleet) => fleet.server.freeze(),
  'are frozen, and replaced': replacing((fleet, id) => fleet.freeze(id)),
  'are cut off, and replaced': replacing(silences['is cut off']),
} satisfies Record<string, FaultOfAll>

const faults = {
  ...faultsOfOne,
  ...faultsOfAll,
  /** One new replica takes over alone, and the old ones never return. */
  async 'are cut off, and taken over'(fleet) {
    const old = fleet.ids
    for (const id of old) fleet.subnet.cutOff(id)
    await fleet.start()
    await fleet.kill(old)
    return () => old.length > 1 && fleet.start(old.length - 1)
  },
} satisfies Record<string, Fault>

export type FaultName = keyof typeof faults

export const roles = ['leader', 'follower'] as const

export interface Planned {
  readonly name: FaultName
  /** The role of the victim. A fault of all replicas ignores it. */
  readonly role: (typeof roles)[number]
  readonly durationMs: number
}

/** Returns the random numbers of `SEED`, and prints it. */
export function seeded(say: Say): Random {
  say(`SEED=${seed}`)
  return new Random(seed)
}

/** Returns each of these faults for each role, in random order. Each lasts for a time from one of the ranges. */
export function plan(
  random: Random,
  kinds: Partial<Record<FaultName, Fault>>,
  rangesMs: readonly (readonly [fromMs: number, upToMs: number])[],
  victims: readonly Planned['role'][] = roles,
): Planned[] {
  const all = (Object.keys(kinds) as FaultName[]).flatMap((name) =>
    victims.map((role) => ({ name, role, durationMs: random.integer(...random.pick(rangesMs)) })),
  )
  return random.shuffled(all)
}

/** Waits until the fleet has settled, inflicts a fault, ends it, and waits until each replica writes again. Returns the victim. */
export async function suffer(
  fleet: Fleet,
  { name, role, durationMs }: Planned,
  say: Say,
): Promise<number> {
  const ids = await fleet.settled(pairingMs)
  const [victim = 0, ...others] = role === 'leader' ? ids : ids.toReversed()
  say(`${name in faultsOfOne ? `the ${role} ${victim}` : 'all'} ${name}: ${seconds(durationMs)}`)
  const fault: Fault = faults[name]
  const end = await fault(fleet, victim, others)
  await sleep(durationMs)
  await end()
  await fleet.written()
  return victim
}
