/**
 * Ten million messages from three replicas, which all subscribe. Memory, znodes and disk stay within a bound, no session
 * ends, there is no election, and locks continue. `--short` sends 300,000.
 */
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { nowMs, until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import type { Figures, Latencies, Request } from './topic-flood-process.ts'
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
  const latencies: Latencies[] = []
  const beganMs = nowMs()
  for (let round = 1; round <= roundCount; round += 1) {
    latencies.push(
      ...(await Promise.all(all.map((one) => one.ask<Latencies>({ publish }, 600_000)))),
    )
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
  const lockP99 = p99Of(latencies.flatMap(({ lockMs }) => lockMs))
  const publishP99 = p99Of(latencies.flatMap(({ publishMs }) => publishMs))
  say(`${rate} messages/s, no session lost, no election`)
  say(`p99 of a lock ${lockP99.toFixed(0)} ms, of a message ${publishP99.toFixed(0)} ms`)
  if (!checksTime) return
  // The flood uses all cores, so the time of a write depends on the machine. A lock is two writes, and a message at least one.
  assert.ok(lockP99 < 2 * publishP99, "a lock's p99 is below that of two messages")
  assert.ok(lockP99 < 1_000, "a lock's p99 is below a tenth of the session timeout")
}

function p99Of(times: number[]): number {
  return times.sort((one, other) => one - other)[Math.floor(times.length * 0.99)] ?? NaN
}

function diskBytes(dir: string): number {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((file) => statSync(join(dir, file), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((sum, blocks) => sum + blocks * 512, 0)
}
