/**
 * Ten million messages from three replicas, which all subscribe. Memory, znodes and disk stay within a bound, no session
 * ends, there is no election, and locks continue. `--short` sends 300,000.
 */
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { nowMs, until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import type { Figures, Request } from './topic-flood-process.ts'
import { replicasOf } from './topic-replicas.ts'

const mib = 1024 * 1024
const roundCount = 10
/** Of one replica. The messages have 1,100 MiB. */
const bounds = { live: 96, resident: 768, disk: 512, znodes: 4_000 }

export const topicFlood: Program = async ({ checksTime }, say) => {
  await using replicas = await replicasOf<Request>('test/system/acceptance/topic-flood-process.ts')
  const all = await Promise.all([1, 2, 3].map(() => replicas.start()))
  const read = (): Promise<Figures[]> => Promise.all(all.map((one) => one.ask<Figures>('figures')))
  const check = async (when: string): Promise<void> => {
    const figures = await read()
    const most = (of: (one: Figures) => number): number => Math.round(Math.max(...figures.map(of)))
    const used = {
      live: most(({ liveBytes }) => liveBytes / mib),
      resident: most(({ residentBytes }) => residentBytes / mib),
      disk: Math.round(Math.max(...all.map(({ dir }) => diskBytes(dir))) / mib),
      znodes: most(({ znodeCount }) => znodeCount),
    }
    say(
      `${when}: ${used.live} MiB live, ${used.resident} MiB resident, ${used.disk} MiB on disk, ${used.znodes} znodes`,
    )
    for (const [name, bound] of Object.entries(bounds)) {
      assert.ok(used[name as keyof typeof bounds] <= bound, `${name} is above ${bound}`)
    }
  }
  const identities = async (): Promise<unknown[]> =>
    (await read()).map(({ session, epoch, faultCount }) => ({ session, epoch, faultCount }))
  const before = await identities()
  const publish = checksTime ? 333_334 : 10_000
  const lockMs: number[] = []
  const beganMs = nowMs()
  for (let round = 1; round <= roundCount; round += 1) {
    const times = await Promise.all(all.map((one) => one.ask<number[]>({ publish }, 600_000)))
    lockMs.push(...times.flat())
    await check(`after ${3 * publish * round} messages`)
  }
  const total = 3 * publish * roundCount
  const rate = Math.round((total / (nowMs() - beganMs)) * 1_000)
  assert.deepEqual(await identities(), before, 'no new session, no election, no gap')
  await until('all have every message', async () =>
    (await read()).every((one) => one.receivedCount === total),
  )
  await all[0]?.ask('expire')
  await until('one empty segment is left', async () => (await read())[0]?.znodeCount === 1)
  await check('after their age')
  const p99 = lockMs.sort((one, other) => one - other)[Math.floor(lockMs.length * 0.99)] ?? NaN
  say(
    `${rate} messages/s, no session lost, no election; ${lockMs.length} locks, p99 ${p99.toFixed(1)} ms`,
  )
  if (checksTime) assert.ok(p99 < 250, "a lock's p99 is below 250 ms")
}

function diskBytes(dir: string): number {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((file) => statSync(join(dir, file), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((sum, blocks) => sum + blocks * 512, 0)
}
