/** What happens to every service, with `share()` as in the README. Nobody runs `recover`. */
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { releasedProgram } from '../released-program.ts'
import { inSeconds, variantsOf, type Program } from './extent.ts'
import { replicaProgram, statusOf, withReplicas, type Replica, type Replicas } from './replicas.ts'

type Operation = (replicas: Replicas, round: number) => Promise<void>

const maxFullStopMs = 2_000

/** Returns the program that repeats these operations on three replicas. After each one, there are three again. */
function repeating(operations: Readonly<Record<string, Operation>>): Program {
  return async ({ checksTime, operationCount }, say) => {
    const summary = await withReplicas({ checksTime, shares: true }, async (replicas) => {
      await replicas.add(3)
      for (const [name, operation] of Object.entries(operations)) {
        const begunMs = nowMs()
        for (let round = 0; round < operationCount; round += 1) {
          await replicas.nextRun()
          await operation(replicas, round)
          await replicas.settled()
        }
        say(`${name}, ${operationCount} times: ${inSeconds(nowMs() - begunMs)}`)
      }
    })
    say(summary)
  }
}

/** Returns the replicas with the leader in another place in each round. */
async function inTurn(replicas: Replicas, round: number): Promise<[Replica, Replica, Replica]> {
  const leader = await replicas.leader()
  const all = replicas.up.filter((one) => one !== leader)
  all.splice(round % 3, 0, leader)
  return all as [Replica, Replica, Replica]
}

export const killedBesideNew = repeating({
  'three old replicas are killed 4 s apart': async (replicas, round) => {
    const old = await inTurn(replicas, round)
    await replicas.add(3)
    for (const replica of old) {
      // A kill may hit a run, which then blocks the job until its session expires.
      await replicas.ledger.duringOutage(async () => {
        await Promise.all([replicas.remove([replica], 'kill'), sleep(4_000)])
        if (replica === old.at(-1)) await replicas.settled()
      })
    }
  },
})

export const growth: Program = async ({ checksTime, operationCount }, say) => {
  let summary = ''
  for (let round = 0; round < operationCount; round += 1) {
    const setup = { checksTime, shares: true, query: '?volumes=true&name=shop&bootstrap=1' }
    summary = await withReplicas(setup, async (replicas) => {
      while (replicas.up.length < 5) {
        await replicas.add(1)
        await replicas.nextRun()
      }
    })
  }
  say(`one replica has grown to five, ${operationCount} times; the last time, ${summary}`)
}

/** Replicas with volumes stop together or one after the other, and start again. */
export const stops: Program = async (extent, say) => {
  const { checksTime } = extent
  const summary = await withReplicas({ checksTime, shares: true }, async (replicas) => {
    await replicas.add(3)
    for (const round of variantsOf(extent, [2, 1, 0])) {
      const all = await inTurn(replicas, round)
      await replicas.ledger.duringOutage(async () => {
        const begunMs = nowMs()
        await Promise.all(all.map((replica) => replica.close()))
        const tookMs = nowMs() - begunMs
        say(`a full stop has taken ${inSeconds(tookMs)}`)
        assert(!checksTime || tookMs < maxFullStopMs, `that is more than ${maxFullStopMs} ms`)
        await startTwoFirst(replicas, all)
        for (const replica of all) await replica.close()
        const rotated = [...all.slice(round), ...all.slice(0, round)]
        await startTwoFirst(replicas, rotated)
      })
    }
  })
  say(summary)
}

async function startTwoFirst(replicas: Replicas, all: readonly Replica[]): Promise<void> {
  await replicas.start(all.slice(0, 2))
  await replicas.ready()
  await replicas.start(all.slice(2))
  await replicas.ready()
  await replicas.settled()
}

/** Replicas of the last release are replaced by new ones, and these by old ones again. */
export const formerRelease: Program = async ({ checksTime, hasVariants }, say) => {
  const released = fileURLToPath(await releasedProgram(replicaProgram))
  const summary = await withReplicas({ checksTime, shares: true }, async (replicas) => {
    const add = async (count: number, program: string | undefined): Promise<void> => {
      const added = await replicas.create(count)
      for (const { state } of added) state.program = program
      await replicas.start(added)
      await replicas.ready()
    }
    await add(3, released)
    const { ensembleId } = await statusOf(replicas.up[0]!)
    for (const program of hasVariants ? [undefined, released] : [undefined]) {
      for (const old of replicas.up) {
        await add(1, program)
        await replicas.remove([old])
      }
    }
    assert.equal((await statusOf(replicas.up[0]!)).ensembleId, ensembleId)
  })
  say(`${lastRelease} → this version${hasVariants ? ` → ${lastRelease}` : ''}: ${summary}`)
}
