/**
 * `npm run acceptance:rollouts -- [names]`: replaces three replicas of each web service one by one, under requests that
 * take locks. No request may be cut, and each replica must hand over in time. It takes about five minutes.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { io, type Socket } from 'socket.io-client'
import { Project, run } from '../../../package/install/project.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { root } from '../../../support/source-files.ts'
import { Replica } from './replica.ts'
import { services, type Service } from './services.ts'

/** Docker's limit. The longest request takes 3 s, and the drain of Socket.IO 5 s. */
const maxStopMs = 10_000

async function connected({ port }: Replica): Promise<Socket> {
  const client = io(`http://127.0.0.1:${port}`, { transports: ['websocket'], forceNew: true })
  await once(client as never, 'welcome')
  return client
}

/** Connects a client that answers nothing, and one that must recover at `successor`. Returns the check of that. */
async function withSockets(replica: Replica, successor: Replica): Promise<() => Promise<void>> {
  const [silent, moving] = [await connected(replica), await connected(replica)]
  const { ws } = silent.io.engine.transport as unknown as {
    ws: { pause(): void; terminate(): void }
  }
  ws.pause()
  Object.assign(moving.io, { uri: `http://127.0.0.1:${successor.port}` })
  moving.io.opts.port = successor.port
  return async () => {
    await until('the client has reconnected', () => moving.connected)
    assert.ok(moving.recovered, 'the client has not recovered')
    for (const client of [silent, moving]) client.disconnect()
    ws.terminate()
  }
}

/** Returns the time from the signal to the end of the process. */
async function stop(replica: Replica, other: Replica, { ending }: Service): Promise<number> {
  const slow = replica.pay(3_000)
  await until('the slow request has begun', () => replica.process.text.includes('ms=3000'))
  const signalledMs = nowMs()
  replica.isSignalled = true
  replica.process.signal('SIGTERM')
  const end = await Promise.race([replica.process.ended, sleep(30_000)])
  const tookMs = Math.round(nowMs() - signalledMs)
  assert.equal(end, ending, replica.log)
  assert.ok(await slow, `the slow request is cut:\n${replica.log}`)
  assert.ok(tookMs < maxStopMs, `the stop took ${tookMs} ms:\n${replica.log}`)
  assert.doesNotMatch(replica.log, /CONCLAVE_(CLOSE_FAILED|NO_HANDOVER)/)
  // After a crash, the member would stay until its session expires.
  assert.equal((await other.pay(0))?.length, 2, 'the stopped replica is still a member')
  return tookMs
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
    const replica = new Replica(program, ports.pop()!, ensemble)
    all.push(replica)
    await until(`${name} serves`, async () => (await replica.pay(0))?.length === 3)
    loads.push(replica.load())
  }
  try {
    await Promise.all([start(), start(), start()])
    const times: number[] = []
    for (let at = 0; at < 3; at += 1) {
      const [replica, other] = [all[at]!, all[at + 1]!]
      await sleep(3_000)
      const checkSockets = name === 'socket.io' ? await withSockets(replica, other) : undefined
      times.push(await stop(replica, other, service))
      await checkSockets?.()
      await start()
    }
    assert.deepEqual(
      all.flatMap(({ cutRequests }) => cutRequests),
      [],
    )
    const count = (when: 'before' | 'after'): number =>
      all.reduce((sum, { answered }) => sum + answered[when], 0)
    return `${count('before') + count('after')} requests, ${count('after')} of them during a drain, none cut; the stops took ${times.join(', ')} ms`
  } catch (error) {
    for (const { log } of all) console.log(log)
    throw error
  } finally {
    await Promise.all([...all.map((one) => one.process.kill()), ...loads])
  }
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(services)
const scratch = mkdtempSync(join(tmpdir(), 'conclave-rollouts-'))
try {
  const packed = await run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  for (const name of names) {
    const service =
      services[name] ?? assert.fail(`${name} is none of ${Object.keys(services).join(', ')}`)
    const project = new Project(join(scratch, name))
    await project.install([join(scratch, packed.trim().split('\n').at(-1) ?? '')])
    console.log(`${name}: ${await rollOut(name, service, await service.prepare(project))}`)
  }
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
process.exit(0)
