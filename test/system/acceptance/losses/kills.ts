/**
 * Services with different prefixes lose all their replicas and directories at random moments, side by side, because each loss
 * takes a hold. No number may repeat, and whatever was answered or read must be there afterwards.
 */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import type { ProgramOf } from '../harness/runner.ts'
import { Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { judge } from '../harness/judge.ts'

export interface Extent {
  readonly lossCount: number
}

interface Outcome {
  /** From each loss that no second one has followed, until a new replica has answered a write and got a free lock. */
  readonly pausesMs: readonly number[]
  readonly writeCount: number
}

/** The number of replicas of each service. */
const sizes = [1, 2, 3, 1, 2]
const maxWorkMs = 2_000

/** Throws if the replicas that have started after that time lack something that earlier ones have answered. */
export async function assertKept(fleet: Fleet, lostMs: number): Promise<void> {
  const { history, ids } = fleet
  const isEarlier = ({ id }: { readonly id: number }): boolean => !ids.includes(id)
  const first = Math.min(
    ...history
      .of('count', lostMs)
      .filter((one) => !isEarlier(one))
      .map(({ count }) => count),
  )
  const known = [...history.of('count'), ...history.of('seen')].filter(isEarlier)
  assert.deepEqual(
    known.filter(({ count }) => count >= first),
    [],
    `the counter is back at ${first}`,
  )
  const results = history.of('result').filter(isEarlier)
  const entries = await fleet.call(ids[0]!, 'orders')
  const lost = results.filter(({ key, value }) => entries.get(String(key)) !== value)
  assert.deepEqual(lost, [], 'entries are lost')
}

/** Returns the time by which the running replicas had answered a write and got a lock. */
async function served(fleet: Fleet): Promise<number> {
  const lock = () => fleet.history.of('lock').find(({ id }) => fleet.ids.includes(id))
  await until('a new replica gets a lock', () => lock() !== undefined)
  return Math.max(lock()!.atMs, await fleet.written(fleet.ids, 0))
}

async function loseOften(fleet: Fleet, size: number, lossCount: number): Promise<Outcome> {
  const { history, relay, subnet } = fleet
  const pausesMs: number[] = []
  await fleet.start(size)
  for (let round = 0; round < lossCount; round += 1) {
    await sleep(Math.random() * maxWorkMs)
    const { ids } = fleet
    await (Math.random() < 0.5 ? fleet.kill(ids) : fleet.lose(ids))
    const lostMs = nowMs()
    for (const id of ids) relay.disconnect(subnet.hostOf(id))
    const isRepeated = round % 5 === 3
    if (isRepeated) {
      // The successors are killed too, at about the time of their claim and their restore.
      await fleet.launch(size)
      await sleep(Math.min(...pausesMs) - Math.random() * 1_000)
      await fleet.kill(fleet.ids)
    }
    await fleet.start(size)
    if (!isRepeated) pausesMs.push((await served(fleet)) - lostMs)
    await assertKept(fleet, lostMs)
  }
  return { pausesMs, writeCount: history.of('count').length + history.of('result').length }
}

export const totalLosses: ProgramOf<Extent> = ({ lossCount }, say) =>
  Fleet.run('ipv4', async (first) => {
    const used = sizes.slice(0, Math.max(3, lossCount / 5))
    const services = used.map(async (size, at) => {
      await sleep(at * 3_000)
      return first.runBeside(`shop-${at}`, async (fleet) => {
        fleet.workloads = ['orders']
        const outcome = await loseOften(fleet, size, lossCount / used.length)
        await judge(fleet, say)
        return outcome
      })
    })
    await Promise.allSettled(services)
    const outcomes = await Promise.all(services)
    const writeCount = outcomes.reduce((sum, one) => sum + one.writeCount, 0)
    const pausesMs = outcomes.flatMap((one) => one.pausesMs).sort((a, b) => a - b)
    const [least, median, most] = [0, pausesMs.length >> 1, -1].map((at) =>
      seconds(pausesMs.at(at)!),
    )
    say(
      `${lossCount} losses of all replicas of ${used.length} services: none of ${writeCount} writes is lost, and no number repeats`,
    )
    say(
      `new replicas serve data and free locks after ${least} to ${most}, with a median of ${median}`,
    )
  })
