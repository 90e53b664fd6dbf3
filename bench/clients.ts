/**
 * `npm run bench -- clients [--runs 5] [--clients 1000] [start] [speed] [crowd]`: processes with `replica: false`, beside a
 * replica and a client of `zk://`, on MinIO. Needs a build, root, iproute2 and `minio`.
 */
import { parseArgs } from 'node:util'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'
import { Fleet, withBuiltPackage } from '../test/system/acceptance/registry/fleet.ts'
import { seconds } from '../test/system/acceptance/registry/history.ts'
import type { Load, Request, Usage } from './clients-process.ts'
import { runParts } from './fleet-parts.ts'
import { median } from './harness.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: 'string', default: '5' }, clients: { type: 'string', default: '1000' } },
})
const [runCount, clientCount] = [Number(values.runs), Number(values.clients)]
const processCount = 4
const idleMs = 20_000
const program = withBuiltPackage('bench/clients-process.ts')

const ask = <Answer>(fleet: Fleet, id: number, request: Request): Promise<Answer> =>
  fleet.ask(id, request, 300_000)

function withReplicas(
  count: number,
  work: (fleet: Fleet, leader: number) => Promise<void>,
): Promise<void> {
  return Fleet.run('ipv4', async (fleet) => {
    fleet.program = program
    await fleet.start(count)
    await work(fleet, (await fleet.settled())[0] ?? 0)
  })
}

async function addProcess(fleet: Fleet, kind: 'replica' | 'client'): Promise<number> {
  if (kind === 'replica') return fleet.start().then(() => fleet.ids.at(-1) ?? 0)
  const { id } = fleet.startClient()
  await fleet.written([id], 0)
  return id
}

/** Both kinds take turns at joining a running replica. */
function start(): Promise<void> {
  return withReplicas(1, async (fleet, leader) => {
    for (const mebibytes of [0, 200]) {
      for (let mebibyte = 0; mebibyte < mebibytes; mebibyte += 1)
        await ask(fleet, leader, { mebibyte })
      // The upload of that data should not run beside the starts.
      await sleep(100 * mebibytes)
      const usages = { replica: [] as Usage[], client: [] as Usage[] }
      while (usages.client.length < runCount) {
        for (const kind of ['replica', 'client'] as const) {
          const id = await addProcess(fleet, kind)
          usages[kind].push(await ask(fleet, id, 'first-usage'))
          await fleet.stop([id])
        }
      }
      for (const figure of ['cpuMs', 'peakMebibytes'] as const) {
        const [replica = NaN, client = NaN] = Object.values(usages).map((all) =>
          median(all.map((one) => one[figure])),
        )
        console.log(
          `up to the first lock, with ${mebibytes} MiB of data, ${figure}: client ${client.toFixed(0)}, replica ${replica.toFixed(0)}, ratio ${(client / replica).toFixed(2)}`,
        )
      }
    }
  })
}

/** Both ways take turns in one process, against the same replica. The first pair only warms up. */
function speed(): Promise<void> {
  const loads: readonly Load[] = [1, 64].flatMap((callerCount) =>
    (['locks', 'messages'] as const).map((work) => ({ work, callerCount })),
  )
  return withReplicas(1, async (fleet, leader) => {
    const id = await addProcess(fleet, 'client')
    for (const load of loads) {
      const ways = [undefined, `zk://${fleet.subnet.hostOf(leader)}`].map((through) => ({
        through,
        rates: [] as number[],
      }))
      for (let run = 0; run <= 8 * runCount; run += 1) {
        for (const { through, rates } of run % 2 === 0 ? ways : ways.toReversed())
          rates.push(await ask(fleet, id, { ...load, through }))
      }
      const [client, zk] = ways.map(
        ({ rates: [, ...rates] }) =>
          `${median(rates).toFixed(0)}/s (${Math.min(...rates).toFixed(0)} to ${Math.max(...rates).toFixed(0)})`,
      )
      const [own = [], other = []] = ways.map(({ rates }) => rates.slice(1))
      const ratio = median(own.map((rate, at) => rate / (other[at] ?? NaN)))
      console.log(
        `${load.work} of ${load.callerCount} callers: client ${client}, zk:// ${zk}, median ratio of the pairs ${ratio.toFixed(2)}`,
      )
    }
  })
}

async function describeIdle(fleet: Fleet): Promise<string> {
  const ids = await fleet.settled()
  const read = (): Promise<Usage[]> => Promise.all(ids.map((id) => ask<Usage>(fleet, id, 'usage')))
  await sleep(5_000)
  const before = await read()
  await sleep(idleMs)
  const texts = (await read()).map(
    ({ cpuMs, mebibytes, socketCount }, at) =>
      `${mebibytes.toFixed(0)} MiB, ${((100 * (cpuMs - (before[at]?.cpuMs ?? NaN))) / idleMs).toFixed(1)} % of a core, ${socketCount} connections`,
  )
  return texts.join('; ')
}

function crowd(): Promise<void> {
  return withReplicas(3, async (fleet) => {
    console.log(`three idle replicas, the leader first: ${await describeIdle(fleet)}`)
    const ids = await Promise.all(
      Array.from({ length: processCount }, () => addProcess(fleet, 'client')),
    )
    await Promise.all(ids.map((id) => ask(fleet, id, { holderCount: clientCount / processCount })))
    let requestCount = 0
    fleet.relay.onRequest = (_, host) =>
      (requestCount += Number(ids.some((id) => fleet.subnet.hostOf(id) === host)))
    console.log(`with ${clientCount} clients that each hold a lock: ${await describeIdle(fleet)}`)
    console.log(`  requests of the clients to the bucket: ${requestCount}`)
    const begunMs = nowMs()
    for (const id of fleet.ids) {
      await fleet.start()
      await fleet.stop([id])
    }
    console.log(`after a rollout of ${seconds(nowMs() - begunMs)}: ${await describeIdle(fleet)}`)
    const kept = await Promise.all(ids.map((id) => ask<number>(fleet, id, 'kept')))
    console.log(
      `  ${kept.reduce((sum, one) => sum + one)} clients have kept their session and lock; requests to the bucket: ${requestCount}`,
    )
  })
}

await runParts({ start, speed, crowd }, positionals, values)
