/**
 * `npm run suite -- passwords [--minutes 30] [--period 120] [--pause 500]`: two replicas on PostgreSQL, whose password expires
 * every `--period` seconds. After each change, the leader or the follower is killed, by turns, and replaced on an empty directory.
 * Each replica confirms invoice numbers, `--pause` ms apart. Only a call on the victim may fail, and no number may repeat.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Peer } from 'conclave'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { answerHelp } from '../../../support/usage.ts'
import type { Request } from './replica.ts'

type Replica = ServiceProcess<Request>
type Status = ReturnType<Peer['status']>

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    period: { type: 'string', default: '120' },
    pause: { type: 'string', default: '500' },
  },
})
const [periodMs, pauseMs] = [1_000 * Number(values.period), Number(values.pause)]
const changeCount = Math.floor((60_000 * Number(values.minutes)) / periodMs)
if (!(changeCount >= 1 && changeCount < Infinity && pauseMs >= 0))
  throw new Error('--minutes must cover at least one --period, and --pause must not be negative')

const program = await bundled('test/system/acceptance/passwords/replica.ts')
const server = await startPostgres({ access: ['host all all 127.0.0.1/32 scram-sha-256'] })
const folder = mkdtempSync(join(tmpdir(), 'conclave-passwords-'))
const [passwordFile, secret] = [join(folder, 'password'), randomBytes(32).toString('hex')]
/** The replicas that should work. */
const replicas = new Set<Replica>()
const [confirmed, problems] = [new Set<number>(), [] as string[]]
let [startCount, longestMs] = [0, 0]

async function changePassword(): Promise<void> {
  const password = randomBytes(12).toString('hex')
  await server.query(`ALTER ROLE shop PASSWORD '${password}'`)
  writeFileSync(`${passwordFile}.new`, password)
  renameSync(`${passwordFile}.new`, passwordFile)
}

/** Every other replica has a function for its password, and the rest the file. */
async function startReplica(): Promise<void> {
  const [port = 0] = await freePorts(1)
  const url = `postgres://shop@127.0.0.1:${server.port}/shop?conclave.address=127.0.0.1:${port}&conclave.port=${port}`
  const login =
    (startCount += 1) % 2 === 0
      ? { ENSEMBLE: url, PASSWORD_FILE: passwordFile }
      : { ENSEMBLE: `${url}&conclave.passwordFile=${passwordFile}` }
  const replica: Replica = new ServiceProcess({
    command: [process.execPath, program],
    env: { ...login, DIR: join(folder, String(startCount)), SECRET: secret },
  })
  await replica.nextNotice()
  replicas.add(replica)
  void confirmInvoices(replica)
}

async function confirmInvoices(replica: Replica): Promise<void> {
  while (replicas.has(replica)) {
    const begunMs = nowMs()
    try {
      const number = await replica.ask<number>('invoice')
      if (confirmed.has(number)) problems.push(`invoice ${number} repeats`)
      confirmed.add(number)
      longestMs = Math.max(longestMs, nowMs() - begunMs)
    } catch (error) {
      if (replicas.has(replica)) problems.push(String(error))
    }
    await sleep(pauseMs)
  }
}

/** Waits until either replica may fail, and returns the one with this role. */
async function pairedReplica(isLeader: boolean): Promise<Replica> {
  const pair = [...replicas]
  let statuses: Status[] = []
  const isPair = async (): Promise<boolean> => {
    await sleep(200)
    statuses = await Promise.all(pair.map((one) => one.ask<Status>('status')))
    return statuses.every(({ failuresTolerated }) => failuresTolerated === 1)
  }
  await until('a pair', isPair, 180_000)
  return pair[statuses.findIndex(({ id, leader }) => (id === leader) === isLeader)]!
}

try {
  await server.query('CREATE ROLE shop LOGIN')
  await server.query('CREATE DATABASE shop OWNER shop')
  await changePassword()
  await Promise.all([startReplica(), sleep(1_000).then(startReplica)])
  const begunMs = nowMs()
  for (let count = 1; count <= changeCount; count += 1) {
    await sleep(begunMs + count * periodMs - nowMs())
    await changePassword()
    const isLeader = count % 2 === 1
    const victim = await pairedReplica(isLeader)
    replicas.delete(victim)
    await victim.kill()
    await startReplica()
    await pairedReplica(true)
    console.log(
      `change ${count}, and a kill of the ${isLeader ? 'leader' : 'follower'}: ${confirmed.size} invoices, the longest call ${(longestMs / 1_000).toFixed(1)} s`,
    )
    longestMs = 0
    assert.deepEqual(problems, [])
  }
  const last = await (await pairedReplica(true)).ask<number>('invoice')
  // The calls that were in flight on the victims may have counted.
  assert(last <= confirmed.size + changeCount + 3, `a call has counted twice: ${last} invoices`)
  assert.deepEqual(problems, [])
  console.log(`${confirmed.size} writes, of which none has failed or repeated`)
} finally {
  const rest = [...replicas]
  replicas.clear()
  await Promise.all(rest.map((one) => one.kill()))
  await server.close()
  rmSync(folder, { recursive: true, force: true })
}
