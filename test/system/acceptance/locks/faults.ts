/** Kills, pauses, partitions, outages of the database and takeovers, one after the other, while replicas and a client contend for locks. */
import { sleep } from '../../../support/processes/waiting.ts'
import type { Fleet } from '../registry/fleet.ts'
import type { StepsOf } from '../registry/program.ts'

export interface Extent {
  readonly faultCount: number
}

/** `last` resolves when the fault is to end. */
type Fault = (fleet: Fleet, victim: number, last: () => Promise<void>) => Promise<void>

const durationsMs = [500, 2_000, 5_000, 12_000]
const pick = <T>(list: readonly T[]): T => list[Math.floor(Math.random() * list.length)]!

async function restart(fleet: Fleet, ids: readonly number[]): Promise<void> {
  await fleet.kill(ids)
  await Promise.all(ids.map((id) => fleet.restart(id)))
}

const faults = {
  kill: (fleet, victim) => restart(fleet, [victim]),
  'kill of all': (fleet) => restart(fleet, fleet.ids),
  pause: (fleet, victim, last) => last().finally(fleet.freeze(victim)),
  outage: (fleet, _, last) => last().finally(fleet.server.freeze()),
  async partition({ subnet }, victim, last) {
    subnet.cutOff(victim)
    await last()
    subnet.reconnect(victim)
  },
  async takeover(fleet) {
    const old = fleet.ids
    for (const id of old) fleet.subnet.cutOff(id)
    await fleet.start()
    await fleet.kill(old)
    if (old.length > 1) await fleet.start(old.length - 1)
  },
} satisfies Record<string, Fault>

/** A takeover lasts longer than all others together, so it comes half as often. */
const quick = ['kill', 'pause', 'partition', 'outage', 'kill of all'] as const
const cycle = [...quick, 'takeover', ...quick] as const

export function underFaults(replicaCount: number): StepsOf<Extent> {
  return async (fleet, say, { faultCount }) => {
    await fleet.start(replicaCount)
    await fleet.written([fleet.startClient().id])
    for (let at = 0; at < faultCount; at += 1) {
      const fault: Fault = faults[cycle[at % cycle.length]!]
      const [leader = 0] = await fleet.settled()
      await fault(fleet, Math.random() < 0.5 ? leader : pick(fleet.ids), () =>
        sleep(pick(durationsMs)),
      )
      await fleet.written()
    }
    say(`${faultCount} faults`)
  }
}
