/** The faults that hit one replica of a fleet, or all of them, by name. */
import type { Fleet } from './fleet.ts'

/** Begins a fault, and returns the function that ends it. That waits until a replica which it starts has written. */
export type Fault = (
  fleet: Fleet,
  victim: number,
  others: readonly number[],
) => Promise<() => unknown> | (() => unknown)

type FaultOfAll = (fleet: Fleet) => ReturnType<Fault>

export const kills = {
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
