/** Networks in which only some links pass through the database, or only for some time. */
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { seeded } from '../harness/faults.ts'
import type { Fleet } from '../harness/fleet.ts'
import { watchEnsemble } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'
import { begin, describeSince, recovered, type Extent } from './service.ts'

/** Breaks the network from one machine to another, and returns the function that mends it. */
type Break = (fleet: Fleet, from: number, to: number) => () => void

const dropPackets: Break = ({ subnet }, from, to) => subnet.blackhole(from, subnet.hostOf(to))
const blockDials: Break = ({ subnet }, from, to) => subnet.blockDials(from, subnet.hostOf(to))

/** The route between the replicas fails and returns. Some phases end before a replica notices them, and some after it has changed routes. */
export const flapping: StepsOf<Extent> = async (fleet, say, { flapCount }) => {
  const random = seeded(say)
  const phase = (): Promise<unknown> =>
    sleep(random.chance(0.5) ? random.integer(200, 1_500) : random.integer(3_000, 8_000))
  const client = await begin(fleet, 2, 'direct')
  const [assertNoRecovery, begunMs] = [await watchEnsemble(fleet), nowMs()]
  for (let count = 0; count < flapCount; count += 1) {
    const [from = 0, to = 0] = random.shuffled(fleet.ids)
    const mendings = [to, client].map((one) => dropPackets(fleet, from, one))
    await phase()
    for (const mend of mendings) mend()
    await phase()
  }
  await recovered(fleet, client, ['direct'])
  await assertNoRecovery()
  say(`${flapCount} flaps: ${describeSince(fleet, begunMs)}`)
}

/** One replica cannot dial the other, as behind NAT, or loses all packets to it. The newer one dials their link. */
export const oneWay: StepsOf<Extent> = async (fleet, say) => {
  const client = await begin(fleet, 1)
  await fleet.start()
  await recovered(fleet, client, ['direct'])
  const assertNoRecovery = await watchEnsemble(fleet)
  const [older = 0, newer = 0] = fleet.ids
  const cases = [
    ['the newer replica cannot dial', () => blockDials(fleet, newer, older), 'database'],
    ['the older replica cannot dial', () => blockDials(fleet, older, newer), 'direct'],
    ["the older replica's packets are lost", () => dropPackets(fleet, older, newer), 'database'],
  ] as const
  let mend = (): void => undefined
  for (const [title, inflict, route] of cases) {
    const begunMs = nowMs()
    mend()
    mend = inflict()
    await recovered(fleet, client, [route])
    say(`${title}: ${describeSince(fleet, begunMs)}`)
  }
  mend()
  await recovered(fleet, client, ['direct'])
  await assertNoRecovery()
}

/** Two replicas reach each other. A third one and the client reach only the database. The leader is killed, and then each other replica. */
export const mixed: StepsOf<Extent> = async (fleet, say) => {
  const client = await begin(fleet, 2, 'direct')
  const direct = fleet.ids
  const [remote = 0] = await fleet.launch()
  for (const id of direct) for (const other of [remote, client]) dropPackets(fleet, id, other)
  dropPackets(fleet, remote, client)
  const routes = ['direct', 'database'] as const
  await recovered(fleet, client, routes)
  const assertNoRecovery = await watchEnsemble(fleet)
  for (const victim of await fleet.settled()) {
    const [[leader], begunMs] = [await fleet.settled(), nowMs()]
    await fleet.kill([victim])
    await fleet.written([...fleet.ids, client])
    await fleet.restart(victim)
    await recovered(fleet, client, routes)
    const who = `${victim === remote ? 'the indirect' : 'a direct'} ${victim === leader ? 'leader' : 'follower'}`
    say(`${who} is killed, and restarts: ${describeSince(fleet, begunMs)}`)
  }
  await assertNoRecovery()
}
