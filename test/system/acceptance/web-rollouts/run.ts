/**
 * `npm run suite -- rollouts [--short] [names]`: replaces three replicas of each web service one by one, under requests that
 * take locks and write. No request may be cut, no write lost, and each replica must hand over in time. It takes about
 * ten minutes. `without-options` and `express-handler` take ten more each: see without-options.ts. The short form replaces only one replica of a
 * web service, and has two rollouts without options.
 */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { newProject, scratch } from './projects.ts'
import { assertNothingLost, Replica } from './replica.ts'
import { services, type Service } from './services.ts'
import { rollOutWithoutOptions, rollOutWithStarvedReplicas } from './without-options.ts'

interface Extent {
  /** How many of a web service's three replicas are replaced. */
  readonly replacedCount: number
  /** The number of rollouts without options. */
  readonly rolloutCount: number
}

/** Docker's limit, and the default of `drainMs`. The longest request takes 3 s. */
const maxStopMs = 10_000

/** Returns the time from the signal to the end of the process. */
async function stop(replica: Replica, { ending }: Service): Promise<number> {
  const slow = replica.pay(3_000)
  await until('the slow request has begun', () => replica.process.text.includes('ms=3000'))
  const signalledMs = nowMs()
  replica.terminate()
  const end = await Promise.race([replica.process.ended, sleep(30_000)])
  const tookMs = Math.round(nowMs() - signalledMs)
  assert.equal(end, ending, replica.log)
  assert.ok(await slow, `the slow request is cut:\n${replica.log}`)
  assert.ok(tookMs < maxStopMs, `the stop took ${tookMs} ms:\n${replica.log}`)
  assert.doesNotMatch(replica.log, /CONCLAVE_(CLOSE_FAILED|NO_HANDOVER)/)
  return tookMs
}

/** Replaces a single replica by one with an empty directory and the same bucket. */
async function replaceAlone(service: Service, program: string): Promise<string> {
  const BACKUP = pathToFileURL(mkdtempSync(join(scratch, 'bucket-'))).href
  const ports = await freePorts(2)
  const all: Replica[] = []
  const start = async (): Promise<Replica> => {
    const replica = new Replica(
      program,
      ports.pop()!,
      { ENSEMBLE: 'standalone', BACKUP },
      service.clientOf,
    )
    all.push(replica)
    await until('it serves', async () => (await replica.pay(0)) !== undefined)
    return replica
  }
  try {
    const first = await start()
    const [, tookMs] = await Promise.all([
      first.load(),
      sleep(1_000).then(() => stop(first, service)),
    ])
    await start()
    assertNothingLost(all)
    return `the successor has all ${first.receipts.length} writes; the stop took ${tookMs} ms`
  } finally {
    await Promise.all(all.map((one) => one.process.kill()))
  }
}

async function rollOut(service: Service, program: string, replacedCount: number): Promise<string> {
  const ports = await freePorts(9)
  const ensemble = `${ports
    .splice(0, 3)
    .map((port) => `127.0.0.1:${port}`)
    .join()}?volumes=true`
  const all: Replica[] = []
  const loads: Promise<void>[] = []
  const start = async (): Promise<void> => {
    const replica = new Replica(program, ports.pop()!, { ENSEMBLE: ensemble }, service.clientOf)
    all.push(replica)
    await until('a replica serves', async () => (await replica.pay(0))?.memberCount === 3)
    loads.push(replica.load())
  }
  try {
    await Promise.all([start(), start(), start()])
    const times: number[] = []
    for (let at = 0; at < replacedCount; at += 1) {
      const [replica, other] = [all[at]!, all[at + 1]!]
      await sleep(3_000)
      const checkStreams = await service.openStreams?.(replica, other)
      times.push(await stop(replica, service))
      // After a crash, the member would stay until its session expires.
      assert.equal((await other.pay(0))?.memberCount, 2, 'the stopped replica is still a member')
      await checkStreams?.()
      await start()
    }
    assertNothingLost(all)
    const count = (when: 'before' | 'after'): number =>
      all.reduce((sum, { answered }) => sum + answered[when], 0)
    return `${count('before') + count('after')} requests, ${count('after')} of them during a drain, none cut, no write lost; the stops took ${times.join(', ')} ms`
  } catch (error) {
    for (const { log } of all) console.log(log)
    throw error
  } finally {
    await Promise.all([...all.map((one) => one.process.kill()), ...loads])
  }
}

const programs: Record<string, ProgramOf<Extent>> = {}
for (const [name, service] of Object.entries(services)) {
  programs[name] = async ({ replacedCount }, say) => {
    const program = await service.prepare(await newProject(name))
    say(await rollOut(service, program, replacedCount))
    if (service.alsoAlone) say(`alone: ${await replaceAlone(service, program)}`)
  }
}
programs['express-handler'] = async ({ rolloutCount }, say) =>
  rollOutWithoutOptions(await newProject('express-handler'), Math.min(rolloutCount, 20), say, true)
programs['without-options'] = async ({ rolloutCount }, say) =>
  rollOutWithoutOptions(await newProject('without-options'), rolloutCount, say)
programs['starved'] = async (_, say) => rollOutWithStarvedReplicas(await newProject('starved'), say)

await runSuite<Extent>(programs, {
  full: { replacedCount: 3, rolloutCount: 30 },
  short: { replacedCount: 1, rolloutCount: 2 },
})
process.exit()
