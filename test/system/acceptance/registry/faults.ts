/** The faults that hit one replica of a fleet, by name. */
import type { Fleet } from './fleet.ts'

/** Begins a fault, and returns the function that ends it. That waits until a replica which it starts has written. */
export type Fault = (
  fleet: Fleet,
  victim: number,
  others: readonly number[],
) => Promise<() => unknown> | (() => unknown)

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
  'is cut off'({ subnet }, victim) {
    subnet.cutOff(victim)
    return () => subnet.reconnect(victim)
  },
} satisfies Record<string, Fault>
