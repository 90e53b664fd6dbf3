/**
 * `npm run bench -- registry [--runs 3] [starts] [deploy] [loss] [idle]`: replicas whose option `ensemble` is a bucket of MinIO,
 * each in a network namespace. Needs a build, root, iproute2 and `minio`.
 */
import { parseArgs } from 'node:util'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'
import { Fleet } from '../test/system/acceptance/registry/fleet.ts'
import { seconds } from '../test/system/acceptance/registry/history.ts'
import { runParts } from './fleet-parts.ts'
import { median } from './harness.ts'
import { idleRequests } from './idle-requests.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: 'string', default: '3' } },
})
const runs = Array.from({ length: Number(values.runs) }, (_, index) => index)

function print(name: string, timesMs: readonly number[]): void {
  console.log(`${name}: ${seconds(median(timesMs))} (${timesMs.map(seconds).join(', ')})`)
}

/** Starts a replica, and returns the time from its call of `join` until it has a lock. */
async function timeStart(fleet: Fleet): Promise<number> {
  await fleet.start()
  const joining = fleet.history.of('joining').at(-1)
  const lock = fleet.history.of('lock').find(({ id }) => id === joining?.id)
  if (joining === undefined || lock === undefined)
    throw new Error('the replica has reported no lock')
  return lock.atMs - joining.atMs
}

async function starts(): Promise<void> {
  const [empty, beside, restored] = [[] as number[], [] as number[], [] as number[]]
  while (restored.length < runs.length) {
    await Fleet.run('ipv4', async (fleet) => {
      empty.push(await timeStart(fleet))
      beside.push(await timeStart(fleet))
      const { ids } = fleet
      await fleet.stop(ids)
      // The head still names their addresses, and silence takes longer than a refusal.
      await fleet.lose(ids)
      restored.push(await timeStart(fleet))
    })
  }
  print('from join to the first lock, on an empty bucket', empty)
  print('the same beside a running replica', beside)
  print('the same after an orderly stop', restored)
}

function deploy(): Promise<void> {
  return Fleet.run('ipv4', async (fleet) => {
    const [{ history }, pausesMs] = [fleet, [] as number[]]
    fleet.pauseMs = 20
    await fleet.start()
    while (pausesMs.length < runs.length) {
      const begunMs = nowMs()
      await fleet.roll()
      await sleep(2_000)
      await fleet.written()
      pausesMs.push(history.longestPauseMs(begunMs))
    }
    print('the longest pause in a start-first deploy of one replica', pausesMs)
    console.log(
      `${history.of('failure').length} calls fail, and ${history.of('count').length} succeed`,
    )
  })
}

/** The runs mostly wait, so they overlap. The leader survives in every second one. */
async function loss(): Promise<void> {
  const timesMs = runs.map(async (index) => {
    await sleep(index * 8_000)
    return Fleet.run('ipv4', async (fleet) => {
      await fleet.start(3)
      await sleep(3_000)
      const lost = (await fleet.settled()).splice(index % 2, 2)
      const lostMs = nowMs()
      await fleet.lose(lost)
      // A write that was committed before the loss may still be reported.
      return (await fleet.written(fleet.ids, nowMs() + 1_000)) - lostMs
    })
  })
  print('from the loss of two of three machines to the next write', await Promise.all(timesMs))
}

async function idle(): Promise<void> {
  const lines = [3, 10].map(async (count) => `${count} idle replicas: ${await idleRequests(count)}`)
  console.log((await Promise.all(lines)).join('\n'))
}

await runParts({ starts, deploy, loss, idle }, positionals, values)
