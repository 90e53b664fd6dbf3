/** Replicas with `volumes=false` lose their quorum or their last member, and work again with nobody's help. */
import assert from 'node:assert/strict'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { inSeconds, type Program } from './extent.ts'
import { withFencedReplicas } from './fenced-work.ts'
import { statusOf, type Replica, type Replicas } from './replicas.ts'

/** From the moment at which the last replacement answers. */
const maxHealingMs = 45_000
/** The time that Kubernetes gives a pod after SIGTERM. */
const graceMs = 30_000

interface Loss {
  /** The replicas before the loss. Default: 3. */
  readonly count?: number
  /** `restarted`: a survivor continues. `lost`: the data is gone. `handed-over`: the ensemble stays the same. */
  readonly outcome: 'restarted' | 'lost' | 'handed-over'
  /** Returns the replacements when the last one answers, and the end of the replicas that are still closing. */
  readonly inflict: (replicas: Replicas) => Promise<Replacing>
}

interface Replacing {
  readonly fresh: readonly Replica[]
  readonly closed?: Promise<unknown>
}

function healing({ count = 3, outcome, inflict }: Loss): Program {
  return async ({ checksTime }, say) => {
    const setup = { checksTime, query: count === 3 ? '' : `&bootstrap=${count}` }
    const summary = await withFencedReplicas(setup, async (replicas, work) => {
      const old = await replicas.add(count)
      await work.everythingWorks(old)
      await old[0]!.ask('mark')
      for (const one of old) assert(await one.ask('isMarked'), 'every replica has the mark')
      const { ensembleId } = await statusOf(old[0]!)

      const { fresh, closed } = await inflict(replicas)
      const writing = work.written(fresh)
      const [tookMs, waits] = await Promise.all([writing, waitsUntil(writing, replicas.up[0]!)])
      await closed

      say(`writes are back ${inSeconds(tookMs)} after the last replacement has answered`)
      assert.equal(await fresh[0]!.ask('isMarked'), outcome !== 'lost', 'the data is kept')
      const isSame = (await statusOf(fresh[0]!)).ensembleId === ensembleId
      assert.equal(isSame, outcome === 'handed-over', 'the ensemble is the same')
      assert.equal(work.restarts.length, outcome === 'restarted' ? 1 : 0, work.restarts.join('\n'))
      await replicas.add(3 - replicas.up.length)
      await work.everythingWorks(replicas.up)
      assert.deepEqual(work.refused, [], 'the fence has refused the tokens of these replicas')
      assert(!checksTime || tookMs <= maxHealingMs, `more than ${maxHealingMs} ms:\n${waits}`)
    })
    say(summary)
  }
}

/** Returns a line for each change of what the replica waits for, until `end` settles. */
async function waitsUntil(end: Promise<unknown>, replica: Replica): Promise<string> {
  const fromMs = nowMs()
  const over = Promise.allSettled([end]).then(() => true)
  const lines: string[] = []
  for (let last: string | undefined; !(await Promise.race([over, sleep(500)]));) {
    // It may be closing.
    const waitsFor = (await statusOf(replica).catch(() => undefined))?.waitsFor
    if (waitsFor !== last) lines.push(`    ${inSeconds(nowMs() - fromMs)}: ${waitsFor ?? 'ready'}`)
    last = waitsFor
  }
  return lines.join('\n')
}

async function replace(replicas: Replicas, lost: readonly Replica[]): Promise<Replacing> {
  await replicas.remove(lost, 'kill')
  return { fresh: await replicas.start(await replicas.create(lost.length)) }
}

/** Sends SIGTERM to the replicas, and starts as many new ones 2 s later. */
async function evict(replicas: Replicas, old: readonly Replica[]): Promise<Replacing> {
  const late = setTimeout(() => void Promise.all(old.map((one) => one.kill())), graceMs)
  const closed = replicas.remove(old).finally(() => clearTimeout(late))
  await sleep(2_000)
  return { fresh: await replicas.start(await replicas.create(old.length)), closed }
}

/** Whether the leader survives is left to chance. */
export const twoOfThree = healing({
  outcome: 'restarted',
  inflict: (replicas) => replace(replicas, replicas.up.slice(1)),
})

/** The survivor gets SIGTERM while the replacements wait for its recovery. */
export const lastCopyStopped = healing({
  outcome: 'restarted',
  inflict: async (replicas) => {
    const [survivor, ...lost] = replicas.up
    const { fresh } = await replace(replicas, lost)
    return { fresh, closed: sleep(15_000).then(() => replicas.remove([survivor!])) }
  },
})

export const voterOfTwo = healing({
  count: 2,
  outcome: 'restarted',
  inflict: async (replicas) => replace(replicas, [await replicas.leader()]),
})

export const allThree = healing({
  outcome: 'lost',
  inflict: (replicas) => {
    replicas.aheadDays = 1
    return replace(replicas, replicas.up)
  },
})

export const drainOfOne = healing({
  outcome: 'handed-over',
  inflict: async (replicas) => {
    for (const one of replicas.up.slice(1)) await replicas.remove([one])
    await sleep(3_000)
    return evict(replicas, replicas.up)
  },
})

export const cachedDns = healing({
  outcome: 'handed-over',
  inflict: (replicas) => {
    replicas.dns.lagMs = 12_000
    return evict(replicas, replicas.up)
  },
})
