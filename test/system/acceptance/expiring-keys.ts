/**
 * Three services write keys of a map and of a limiter that expire, in rounds. After each, znodes, memory and disk must be back
 * within a bound. Then they flood a limiter with requests that it refuses, which must harm no session, leader or lock.
 */
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'
import { Ensemble, type Member } from '../../support/processes/ensemble.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import type { Flooded, KeysReport, KeysRequest } from './expiring-keys-process.ts'
import type { Extent, Program } from './programs.ts'

type Services = readonly Member<KeysRequest>[]
type Say = (line: string) => void

const program = `${root}node_modules/.cache/acceptance/expiring-keys-process.mjs`
const roundCount = 4
const longMs = 1_800_000
/** Buckets and receipts stay. The log keeps 64 MiB after a snapshot, and up to 64 MiB before the next. */
const bounds = { znodeCount: 600, heapMib: 100, rssMib: 1_024, diskMib: 320 }

export const expiringKeys: Program = async (extent, say) => {
  await buildProgram([], program, 'test/system/acceptance/expiring-keys-process.ts')
  const ensemble = await Ensemble.start<KeysRequest>({
    parent: process.env['ACCEPTANCE_DIR'],
    launch: ({ options }) => ({
      command: [process.execPath, '--expose-gc', program, JSON.stringify(options)],
    }),
    started: (member) => member.process.nextNotice(),
  })
  try {
    const services = ensemble.members
    const [first] = await reportsOf(services)
    const count = extent.checksTime ? 1_000_000 : 24_000
    for (let round = 0; round < roundCount; round += 1) {
      await fillAndSweep(services, round % 2 === 0 ? 'map' : 'limiter', count / 2, say)
    }
    await flood(services, extent, say)
    for (const { epoch, lossCount, errors } of await reportsOf(services)) {
      assert.deepEqual([epoch, lossCount, errors], [first!.epoch, 0, []])
    }
    say('no election, no session suspended or lost, no error')
  } finally {
    await ensemble.end()
  }
}

function reportsOf(services: Services): Promise<KeysReport[]> {
  return Promise.all(services.map((one) => one.ask<KeysReport>({ type: 'report' })))
}

async function fillAndSweep(services: Services, into: 'map' | 'limiter', total: number, say: Say) {
  const beganMs = nowMs()
  const count = Math.ceil(total / services.length)
  await Promise.all(services.map((one) => one.ask({ type: 'fill', into, count }, longMs)))
  const filledMs = nowMs()
  while ((await services[0]!.ask<number>({ type: 'count-keys' })) > 0) {
    assert.ok(nowMs() - filledMs < longMs, 'the keys are swept')
    await sleep(3_000)
  }
  const reports = await reportsOf(services)
  const most = (key: 'znodeCount' | 'heapMib' | 'rssMib'): number =>
    Math.round(Math.max(...reports.map((one) => one[key])))
  const left = {
    znodeCount: most('znodeCount'),
    heapMib: most('heapMib'),
    rssMib: most('rssMib'),
    diskMib: Math.round(Math.max(...services.map(({ dir }) => bytesIn(dir))) / 2 ** 20),
  }
  const rate = Math.round((1_000 * total) / (filledMs - beganMs))
  const seconds = Math.round((nowMs() - filledMs) / 1_000)
  say(`${total} keys of a ${into} at ${rate}/s, swept ${seconds} s later: ${JSON.stringify(left)}`)
  for (const [key, value] of Object.entries(left)) {
    assert.ok(value <= bounds[key as keyof typeof bounds], `${key} is within its bound`)
  }
}

async function flood(services: Services, { checksTime }: Extent, say: Say): Promise<void> {
  const forMs = checksTime ? 60_000 : 3_000
  const [before] = await reportsOf(services)
  const all = await Promise.all(
    services.map((one) => one.ask<Flooded>({ type: 'flood', forMs }, longMs)),
  )
  const [after] = await reportsOf(services)
  const sum = (key: 'allowedCount' | 'refusedCount'): number =>
    all.reduce((count, one) => count + one[key], 0)
  const lockMs = all.flatMap((one) => one.lockMs).sort((a, b) => a - b)
  const p99Ms = lockMs[Math.floor(0.99 * lockMs.length)] ?? NaN
  const otherCount = after!.zxid - before!.zxid - 2 * lockMs.length
  say(
    `${sum('refusedCount')} refusals in ${forMs} ms, and ${otherCount} writes beside those of locks`,
  )
  say(`${lockMs.length} locks meanwhile, p99 ${p99Ms.toFixed(1)} ms`)
  assert.equal(sum('allowedCount'), 100)
  assert.ok(otherCount < 300, 'refusals do not reach the log')
  assert.ok(!checksTime || p99Ms < 250, 'the p99 of a lock is below 250 ms')
}

function bytesIn(dir: string): number {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, size) => sum + size, 0)
}
