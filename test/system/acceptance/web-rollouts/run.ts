/**
 * `npm run acceptance -- rollouts [names]`: replaces three replicas of each web service one by one, under requests that
 * take locks and write. No request may be cut, no write lost, and each replica must hand over in time. It takes about
 * ten minutes. `without-options` takes ten more: see without-options.ts.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Project, run } from '../../../package/install/project.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { root } from '../../../support/source-files.ts'
import { assertNothingLost, Replica } from './replica.ts'
import { services, type Service } from './services.ts'
import { rollOutWithoutOptions } from './without-options.ts'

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

async function rollOut(name: string, service: Service, program: string): Promise<string> {
  const ports = await freePorts(9)
  const ensemble = `${ports
    .splice(0, 3)
    .map((port) => `127.0.0.1:${port}`)
    .join()}?volumes=false`
  const all: Replica[] = []
  const loads: Promise<void>[] = []
  const start = async (): Promise<void> => {
    const replica = new Replica(program, ports.pop()!, { ENSEMBLE: ensemble }, service.clientOf)
    all.push(replica)
    await until(`${name} serves`, async () => (await replica.pay(0))?.memberCount === 3)
    loads.push(replica.load())
  }
  try {
    await Promise.all([start(), start(), start()])
    const times: number[] = []
    for (let at = 0; at < 3; at += 1) {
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

const allNames = [...Object.keys(services), 'without-options']
const names = process.argv.length > 2 ? process.argv.slice(2) : allNames
const scratch = mkdtempSync(join(tmpdir(), 'conclave-rollouts-'))
try {
  const packed = await run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  for (const name of names) {
    assert.ok(allNames.includes(name), `${name} is none of ${allNames.join(', ')}`)
    const project = new Project(join(scratch, name))
    await project.install([join(scratch, packed.trim().split('\n').at(-1) ?? '')])
    const service = services[name]
    if (service === undefined) {
      await rollOutWithoutOptions(project)
      continue
    }
    const program = await service.prepare(project)
    console.log(`${name}: ${await rollOut(name, service, program)}`)
    if (service.alsoAlone) console.log(`${name}, alone: ${await replaceAlone(service, program)}`)
  }
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
process.exit(0)
