/** Planned changes of the replicas: scaling, and the replacement of old ones by new ones with empty disks. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import type { LiveBytes } from '../live-bytes.ts'
import { inSeconds, variantsOf, type Extent, type Program } from './extent.ts'
import { statusOf, withReplicas, type Replica, type Replicas, type Setup } from './replicas.ts'

const maxWriteMs = 1_000

type Change = (replicas: Replicas, extent: Extent) => Promise<void>

/** Returns the program that makes these changes to three replicas, and limits the time of writes during each. */
function changing(changes: Readonly<Record<string, Change>>, setup: Partial<Setup> = {}): Program {
  return async (extent, say) => {
    const { checksTime } = extent
    const summary = await withReplicas({ checksTime, ...setup }, async (replicas) => {
      await replicas.add(3)
      for (const [name, change] of variantsOf(extent, Object.entries(changes))) {
        await replicas.nextRun()
        replicas.ledger.longestWriteMs = 0
        const begunMs = nowMs()
        await change(replicas, extent)
        const took = inSeconds(nowMs() - begunMs)
        await replicas.settled()
        // A write that the change has held up ends meanwhile.
        await replicas.nextRun()
        const longestMs = Math.round(replicas.ledger.longestWriteMs)
        say(`${name}: ${took}, longest write ${longestMs} ms`)
        assert(!checksTime || longestMs < maxWriteMs, `a write took ${longestMs} ms`)
      }
    })
    say(summary)
  }
}

const scaleUpAndDown =
  (stoppedOf: (all: readonly Replica[]) => readonly Replica[]): Change =>
  async (replicas, { largeCount }) => {
    await replicas.add(largeCount - 3)
    await replicas.nextRun()
    await replicas.remove(stoppedOf(replicas.up))
  }

const startFirst: Change = async (replicas) => {
  for (const old of replicas.up) {
    await replicas.add(1)
    await replicas.remove([old])
  }
}

const stopFirst: Change = async (replicas) => {
  for (const old of replicas.up) {
    await replicas.remove([old])
    await replicas.add(1)
  }
}

const allAtOnce: Change = async (replicas) => {
  const old = replicas.up
  await replicas.add(3)
  await replicas.remove(old)
}

export const scaling = changing({
  'up, then all but the newest three stop at once': scaleUpAndDown((all) => all.slice(0, -3)),
  'up, then all but the oldest three stop at once': scaleUpAndDown((all) => all.slice(3)),
})
export const rollingStartFirst = changing({ 'each new replica before a stop': startFirst })
export const rollingStopFirst = changing({ 'each new replica after a stop': stopFirst })
export const blueGreen = changing({ 'three new, then the old three stop at once': allAtOnce })
export const srv = changing({ 'rolling replacement, found by SRV': startFirst }, { scheme: 'srv' })

/** What docs/production/stopping.md advises for a service that never calls `close()`. */
const minReadySeconds = 30
const graceSeconds = 12

/**
 * The rollout of a Deployment, with replicas that ignore SIGTERM. They vote until they are killed, and the Deployment
 * starts the next pod without waiting for that.
 */
export const deployment: Program = async ({ checksTime, replaceAfterMs }, say) => {
  const setup = { checksTime, replaceAfterMs, closes: false }
  const summary = await withReplicas(setup, async (replicas) => {
    const terminate = async (old: Replica): Promise<void> => {
      old.process.signal('SIGTERM')
      if (checksTime) await sleep(graceSeconds * 1_000)
      await replicas.betweenRuns()
      await replicas.remove([old], 'kill')
    }
    let terminated = Promise.resolve()
    for (const old of await replicas.add(3)) {
      await replicas.add(1)
      // The short form waits for what `minReadySeconds` leaves time for.
      const waited = checksTime
        ? sleep(minReadySeconds * 1_000)
        : terminated.then(() => replicas.settled())
      await Promise.all([waited, terminated])
      terminated = terminate(old)
      // It is awaited later, which must not count as an unhandled rejection.
      terminated.catch(() => undefined)
    }
    await terminated
    await replicas.settled()
    const pace = `minReadySeconds ${minReadySeconds}, grace period ${graceSeconds} s`
    const longest = `longest write ${Math.round(replicas.ledger.longestWriteMs)} ms`
    say(`3 replicas were killed, ${checksTime ? pace : 'no pauses'}: ${longest}`)
  })
  say(summary)
}

/**
 * What the last two thirds of the replacements may add to the replica that stays. The peer's thread gains compiled code,
 * and an index entry for each page of the log, which this run is too short to purge.
 */
const maxGrowth = { mainBytes: 2 * 2 ** 20, workerBytes: 10 * 2 ** 20, fileCount: 10 }

/** Replaces the other replicas again and again, while the first one stays. 300 times need more than the 255 ids of peers. */
export const replacements: Program = async ({ checksTime, replacementCount }, say) => {
  const summary = await withReplicas({ checksTime }, async (replicas) => {
    const founders = await replicas.create(3)
    const stayer = founders[0]!
    // With their default sizes, these two caches would still be filling at the end.
    stayer.state.options = { limits: { maxRecentChanges: 256, maxWindowBytes: 65_536 } }
    await replicas.start(founders)
    await replicas.ready()
    const samples: (typeof maxGrowth)[] = []
    let memberCount = 0
    for (let count = 1; count <= replacementCount; count += 1) {
      await replicas.add(1)
      const { members, peers, role } = await statusOf(stayer)
      memberCount = Math.max(memberCount, members.length, peers.length)
      // The last replica that left can still be listed for a moment.
      assert(memberCount <= 5, `${memberCount} members after ${count} replacements`)
      await replicas.remove([replicas.up[1]!])
      if (count % (replacementCount / 3) !== 0) continue
      await replicas.settled()
      const { mainBytes, workerBytes } = await stayer.ask<LiveBytes>('memory')
      const fileCount = readdirSync(`/proc/${stayer.process.pid}/fd`).length
      samples.push({ mainBytes, workerBytes, fileCount })
      const mibs = [mainBytes, workerBytes].map((bytes) => (bytes / 2 ** 20).toFixed(1))
      const used = `${mibs.join(' + ')} MiB and ${fileCount} descriptors`
      say(`after ${count}: at most ${memberCount} members; the ${role} that stays has ${used}`)
    }
    for (const key of ['mainBytes', 'workerBytes', 'fileCount'] as const) {
      const growth = samples.at(-1)![key] - samples[0]![key]
      assert(growth <= maxGrowth[key], `${key} grew by ${growth}, the limit is ${maxGrowth[key]}`)
    }
    say(`longest write ${Math.round(replicas.ledger.longestWriteMs)} ms`)
  })
  say(summary)
}
