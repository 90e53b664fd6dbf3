/**
 * `npm run suite -- passwords [--minutes 30] [--period 120] [--pause 500]`: two replicas on PostgreSQL, whose password expires
 * every `--period` seconds. After each change, the leader or the follower is killed, by turns, and replaced on an empty directory.
 * Each replica takes numbers from a counter, `--pause` ms apart. No call may fail, and no number may repeat. Needs a build, root,
 * iproute2 and PostgreSQL.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { answerHelp } from '../../../support/usage.ts'
import { suffer } from '../harness/faults.ts'
import { pairingMs } from '../harness/fleet.ts'
import { program, type StepsOf } from '../harness/program.ts'
import { role as user } from '../harness/storage/database.ts'
import { isolate } from '../harness/subnet.ts'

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

const expiries: StepsOf<undefined> = async (fleet, say) => {
  const { history, server, variables } = fleet
  const file = join(fleet.folder, 'password')
  const changePassword = async (): Promise<void> => {
    const password = randomBytes(12).toString('hex')
    await server.postgres.query(`ALTER ROLE ${user} PASSWORD '${password}'`)
    writeFileSync(`${file}.new`, password)
    renameSync(`${file}.new`, file)
  }
  fleet.workloads = ['numbers']
  fleet.pauseMs = pauseMs
  delete fleet.credentials['PGPASSWORD']
  // Every other replica has a function for its password, and the rest the file.
  fleet.onChange = async (id) => {
    fleet.variables =
      id % 2 === 0
        ? { ...variables, PASSWORD_FILE: file }
        : { ENSEMBLE: `${variables.ENSEMBLE}&conclave.passwordFile=${file}` }
  }
  await changePassword()
  await fleet.start()
  await fleet.start()

  const begunMs = nowMs()
  for (let count = 1; count <= changeCount; count += 1) {
    await sleep(begunMs + count * periodMs - nowMs())
    await changePassword()
    const role = count % 2 === 1 ? 'leader' : 'follower'
    await suffer(fleet, { name: 'is killed, and replaced', role, durationMs: 0 }, say)
    await fleet.settled(pairingMs)
    assert.deepEqual(history.of('failure'), [])
  }
  await fleet.written()
  const counts = history.of('count').map(({ count }) => count)
  const last = counts.reduce((a, b) => Math.max(a, b))
  // The calls that were in flight on the victims may have counted, and one may be on its way.
  assert(last <= counts.length + changeCount + 2, `a call has counted twice: ${last} numbers`)
  assert.deepEqual(history.of('failure'), [])
}

isolate()
await program(expiries, { storage: 'postgres' })(undefined, console.log)
