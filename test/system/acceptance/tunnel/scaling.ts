/** Replicas that come and go where the tunnel is slow: with much data, or with a distant database. */
import assert from 'node:assert/strict'
import { nowMs } from '../../../support/processes/waiting.ts'
import type { Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { watchEnsemble } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'
import { bucketName } from '../harness/storage/vendor.ts'
import { begin, describeSince, recovered, type Extent } from './service.ts'

const mib = 1024 * 1024
const dataBytes = 50 * mib
const latencyMs = 20

/** A new replica gets all data through the database, and then replaces the only other one. */
export const largeData: StepsOf<Extent> = async (fleet, say) => {
  const client = await begin(fleet, 1)
  const [old = 0] = fleet.ids
  const hashes = await fleet.call(old, 'store', dataBytes)
  const [assertNoRecovery, begunMs] = [await watchEnsemble(fleet), nowMs()]
  await fleet.start()
  const startMs = nowMs() - begunMs
  await recovered(fleet, client)
  const sentBytes = await largeLetterBytes(fleet)
  assert(sentBytes >= dataBytes, `only ${sentBytes} bytes have passed the mailboxes`)
  await fleet.stop([old])
  await recovered(fleet, client)
  assert.deepEqual(await fleet.call(fleet.ids[0]!, 'readBack', dataBytes), hashes)
  await assertNoRecovery()
  say(
    `the new replica writes after ${seconds(startMs)}, and the letters have ${Math.round(sentBytes / mib)} MiB`,
  )
  say(describeSince(fleet, begunMs))
}

/** Four of five replicas get SIGTERM together. In turn, an observer, a follower and the leader remain. */
export const scalingDown: StepsOf<Extent> = async (fleet, say, { scalingCount }) => {
  fleet.relay.latencyMs = latencyMs
  const client = await begin(fleet, 1)
  const assertNoRecovery = await watchEnsemble(fleet)
  for (let count = 0; count < scalingCount; count += 1) {
    await fleet.start(4)
    await recovered(fleet, client)
    const role = ['observer', 'follower', 'leader'][count % 3]
    const roles = await Promise.all(fleet.ids.map(async (id) => (await fleet.statusOf(id))?.role))
    const [last, begunMs] = [fleet.ids.find((_, at) => roles[at] === role), nowMs()]
    assert(last !== undefined, `no replica is ${role}, but ${roles.join(', ')}`)
    await fleet.stop(fleet.ids.filter((id) => id !== last))
    await recovered(fleet, client)
    say(`one ${role} remains: ${describeSince(fleet, begunMs)}`)
    await assertNoRecovery()
  }
}

/** Returns the size of all letters so far that were too large for their row. PostgreSQL stores those in chunks of 1,996 bytes. */
async function largeLetterBytes({ server }: Fleet): Promise<number> {
  const [row] = await server.postgres.query(
    "SELECT pg_stat_get_tuples_inserted(reltoastrelid) * 1996 AS bytes FROM pg_class WHERE relname = 'objects_mail'",
    bucketName,
  )
  return Number(row?.['bytes'])
}
