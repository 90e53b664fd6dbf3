/**
 * `npm run bench -- pair [flags] [parts]`: two replicas on MinIO or PostgreSQL, each in a network namespace. README.md lists the
 * parts and their flags. Needs a build, root, iproute2, `minio` and PostgreSQL.
 */
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { bundled } from '../test/support/processes/one-file.ts'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'
import { Fleet } from '../test/system/acceptance/harness/fleet.ts'
import { seconds } from '../test/system/acceptance/harness/history.ts'
import { releasedProgram } from '../test/system/acceptance/released-program.ts'
import { runParts } from './fleet-parts.ts'
import { median } from './harness.ts'
import { idleRequests, idleWal } from './idle-requests.ts'
import { pairEvents, pausesAfter, type PairEvent } from './pair-events.ts'
import { Load, type Order } from './pair-load.ts'
import type { Request } from './pair-replica.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kills: { type: 'string', default: '30' },
    silences: { type: 'string', default: '4' },
    turns: { type: 'string', default: '10' },
    seconds: { type: 'string', default: '120' },
    trials: { type: 'string', default: '5' },
    lanes: { type: 'string', default: '2' },
  },
})
const script = 'bench/pair-replica.ts'
const writesPerTurn = 100

/** What one process has answered from a fault until the next pair is ready. */
interface Seen {
  readonly pauseMs: number
  readonly orders: readonly Order[]
}

interface Round {
  readonly role: 'leader' | 'follower'
  readonly survivor: Seen
  readonly client: Seen
}

type Fault = (fleet: Fleet, id: number) => unknown

const ask = <Answer>(fleet: Fleet, id: number, request: Request): Promise<Answer> =>
  fleet.ask(id, request, 60_000)

function printRow(name: string, value: string): void {
  console.log(`| ${name} | ${value} |`)
}

function printPauses(name: string, all: readonly Seen[]): void {
  if (all.length === 0) return
  const timesMs = all.map(({ pauseMs }) => pauseMs)
  printRow(
    name,
    `median ${seconds(median(timesMs))}, at most ${seconds(Math.max(...timesMs))}, of ${all.length}`,
  )
}

function printFailures(name: string, all: readonly Seen[]): void {
  const orders = all.flatMap((one) => one.orders)
  const failures = orders.flatMap(({ failure }) => failure ?? [])
  const first = failures.length === 0 ? '' : `; the first: ${failures[0]}`
  printRow(name, `${failures.length} of ${orders.length}${first}`)
}

/** Causes a fault in one of the pair, and replaces that replica as soon as the others serve again. */
async function loseOne(
  fleet: Fleet,
  load: Load,
  client: number,
  role: Round['role'],
  fault: Fault,
): Promise<Round> {
  const hostOf = (id: number): string => fleet.subnet.hostOf(id)
  const ids = await fleet.settled()
  const [victim = 0, survivor = 0] = role === 'leader' ? ids : ids.toReversed()
  // So the faults fall anywhere between two pings.
  await sleep(500 + Math.random() * 500)
  load.remove(hostOf(victim))
  const faultMs = nowMs()
  await fault(fleet, victim)
  await load.served()
  await fleet.kill([victim])
  await fleet.start()
  load.add(hostOf(fleet.ids.at(-1) ?? 0))
  await fleet.settled()
  await load.served()
  const seenBy = (id: number): Seen => ({
    pauseMs: load.longestPauseMs(hostOf(id), faultMs),
    orders: load.at(hostOf(id), faultMs),
  })
  return { role, survivor: seenBy(survivor), client: seenBy(client) }
}

/** The fault hits the leader and the follower by turns, while both replicas and a client serve orders. */
function underFaults(name: string, count: number, fault: Fault): Promise<void> {
  return Fleet.run('ipv4', async (fleet) => {
    fleet.program = await bundled(script)
    await fleet.start(2)
    const client = fleet.startClient().id
    await fleet.written([client], 0)
    const load = await Load.logIn(fleet.subnet.hostOf(client))
    const hosts = (): string[] => [...fleet.ids, client].map((id) => fleet.subnet.hostOf(id))
    for (const host of hosts()) load.add(host)
    const rounds: Round[] = []
    while (rounds.length < count)
      rounds.push(
        await loseOne(fleet, load, client, rounds.length % 2 === 0 ? 'leader' : 'follower', fault),
      )
    for (const host of hosts()) load.remove(host)

    const acknowledged = load.orders.filter(({ failure }) => failure === undefined)
    const kept = new Set(await ask<number[]>(fleet, fleet.ids[0] ?? 0, 'orders'))
    const [survivors, clients] = [
      rounds.map((one) => one.survivor),
      rounds.map((one) => one.client),
    ]
    printPauses(`pause after ${name}`, survivors)
    for (const role of ['leader', 'follower'])
      printPauses(
        `… if it is the ${role}`,
        rounds.filter((one) => one.role === role).map((one) => one.survivor),
      )
    printPauses('… for a process with `replica: false`', clients)
    printFailures('… failed requests on the survivor', survivors)
    printFailures('… failed requests on that process', clients)
    const lostCount = acknowledged.filter(({ number }) => !kept.has(number)).length
    printRow('… acknowledged plain writes that are lost', `${lostCount} of ${acknowledged.length}`)
  })
}

/** `work` gets two replicas after a rollout, the leader first. */
function withRolledOut(
  program: string,
  work: (fleet: Fleet, ids: number[]) => Promise<void>,
): Promise<void> {
  return Fleet.run('ipv4', async (fleet) => {
    fleet.program = program
    await fleet.start(2)
    for (const id of fleet.ids) {
      await fleet.start()
      await fleet.settled()
      await fleet.stop([id])
    }
    await work(fleet, await fleet.settled())
  })
}

/** Both services run at the same time, and write by turns. The first turn only warms up. */
async function latency(): Promise<void> {
  const programs = {
    current: await bundled(script),
    released: fileURLToPath(await releasedProgram(script)),
  }
  await withRolledOut(programs.current, (current, currentIds) =>
    withRolledOut(programs.released, async (released, releasedIds) => {
      for (const [at, role] of ['leader', 'follower'].entries()) {
        const sides = [
          { fleet: current, id: currentIds[at] ?? 0, timesMs: [] as number[] },
          { fleet: released, id: releasedIds[at] ?? 0, timesMs: [] as number[] },
        ]
        for (let turn = 0; turn <= Number(values.turns); turn += 1) {
          for (const { fleet, id, timesMs } of turn % 2 === 0 ? sides : sides.toReversed()) {
            const taken = await ask<number[]>(fleet, id, { writeCount: writesPerTurn })
            if (turn > 0) timesMs.push(...taken)
          }
        }
        const [now, before] = sides.map(({ timesMs }) => median(timesMs).toFixed(2))
        printRow(
          `median latency of a write on the ${role}, after a rollout`,
          `${now} ms; the last release: ${before} ms`,
        )
      }
    }),
  )
}

async function afterEvent(event: PairEvent): Promise<void> {
  for (const row of await pausesAfter(event, Number(values.trials), Number(values.lanes)))
    printRow(...row)
}

const countedMs = 1_000 * Number(values.seconds)
const [killCount, silenceCount] = [Number(values.kills), Number(values.silences)]
await runParts(
  {
    kills: () => underFaults('kill -9 of one of two', killCount, (fleet, id) => fleet.kill([id])),
    frozen: () =>
      underFaults('one of two is frozen', silenceCount, (fleet, id) => fleet.freeze(id)),
    cut: () =>
      underFaults('one of two is cut off', silenceCount, ({ subnet }, id) => subnet.cutOff(id)),
    stalls: () => afterEvent(pairEvents.stalls),
    third: () => afterEvent(pairEvents.third),
    'database-restart': () => afterEvent(pairEvents.restart),
    'database-failover': () => afterEvent(pairEvents.failover),
    latency,
    idle: async () => printRow('an idle pair', await idleRequests(2, countedMs)),
    'database-idle': async () =>
      printRow('an idle pair on PostgreSQL', await idleWal(2, countedMs)),
  },
  positionals,
  values,
)
