/** The manual's procedures for an operator. Their commands and programs are taken from the pages. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { readCode } from '../../../support/source-files.ts'
import { workingClient } from './clients.ts'
import type { Fleet } from '../harness/fleet.ts'
import { block, readmeJob, restoring, run, splitSecret } from '../harness/operator.ts'

type Procedure = (fleet: Fleet) => Promise<void>

const security = 'docs/security.md'
const withoutSecret = { SECRET: undefined }

const countsSince = ({ history }: Fleet, sinceMs: number): number[] =>
  history.of('count', sinceMs).map(({ count }) => count)

/** Leaves a stopped service, whose bucket has every write. Returns its counter. */
async function writeAndStop(fleet: Fleet): Promise<number> {
  await fleet.start()
  await fleet.written()
  await fleet.stop(fleet.ids)
  return Math.max(...countsSince(fleet, 0))
}

/** Exports monday.backup, and returns the counter in it. */
async function backUp(fleet: Fleet): Promise<number> {
  const count = await writeAndStop(fleet)
  await run(fleet, restoring('export "$ENSEMBLE" monday'))
  return count
}

/** Waits until the running service continues from `count`, without its writes since `sinceMs`. */
async function untilBackAt(fleet: Fleet, count: number, sinceMs: number): Promise<void> {
  const repeated = () => fleet.history.of('count').filter((one) => one.count === count + 1)[1]
  await until(`the counter is back at ${count}`, () => repeated() !== undefined, 180_000)
  fleet.mayLose = [sinceMs, repeated()!.atMs]
  await fleet.written()
}

export function restoreFile(ending: 'stop' | 'lose'): Procedure {
  return async (fleet) => {
    const command = restoring('backups restore "$ENSEMBLE" monday')
    const count = await backUp(fleet)
    const spoiltMs = nowMs()
    await fleet.start(2)

    // The second time, the bucket's epoch is above the one that the file leads to.
    for (const replicaCount of [3, 1]) {
      await fleet[ending](fleet.ids)
      assert.match(await run(fleet, command), /^The shared storage now has the file/m)
      const restoredMs = nowMs()
      fleet.mayLose = [spoiltMs, restoredMs]
      await fleet.start(replicaCount)
      const counts = countsSince(fleet, restoredMs)
      assert.deepEqual(
        counts,
        counts.map((_, index) => count + 1 + index),
      )
    }
  }
}

export async function restoreWhileRunning(fleet: Fleet): Promise<void> {
  const count = await backUp(fleet)
  const spoiltMs = nowMs()
  await fleet.start(2)
  await run(fleet, restoring('backups restore "$ENSEMBLE" monday'))
  await untilBackAt(fleet, count, spoiltMs)
}

export async function rewind(fleet: Fleet): Promise<void> {
  const count = await writeAndStop(fleet)
  const [time, spoiltMs] = [new Date().toISOString(), nowMs()]
  await fleet.start(2)
  await run(fleet, restoring('backups rewind').replace('15m', time))
  await untilBackAt(fleet, count, spoiltMs)
}

export async function recoverMap(fleet: Fleet): Promise<void> {
  const runScript = (source: string): Promise<string> => {
    writeFileSync(join(fleet.folder, 'script.mjs'), source)
    return run(fleet, 'node script.mjs')
  }
  const script = block('docs/start/scripts-and-workers.md', "counter('orders')", 'ts')
  const onMap = (call: string): Promise<string> =>
    runScript(script.replace("counter('orders').get()", `map('prices').${call}`))
  await fleet.start()
  await onMap("set('tea', 'three euros')")
  const time = new Date().toISOString()
  await onMap('clear()')

  await run(fleet, restoring('backups restore-map').replace('15m', time))

  assert.match(await onMap("get('tea')"), /three euros/)
}

/** Production is stopped, so a drill that knew the bucket could take it over. */
export async function drill(fleet: Fleet): Promise<void> {
  const count = await backUp(fleet)
  await writeAndStop(fleet)
  const { length } = fleet.relay.requests
  assert.match(await run(fleet, restoring('conclave inspect')), /^ +count\b/m)

  const look = "console.log('counted', await app.counter('count').add(1))"
  writeFileSync(join(fleet.folder, 'job.mjs'), readmeJob() + look)
  const copy = fleet.shell(restoring('job.mjs'), { BACKUP: fleet.variables.ENSEMBLE })
  await until('the copy has the data', () => copy.text.includes(`counted ${count + 1}\n`))
  await until('the copy runs its job', () => copy.text.includes('writes the report'))
  await copy.kill()
  assert.deepEqual(fleet.relay.requests.slice(length), [])
}

export function rotateSecret(replicaCount: number): Procedure {
  return async (fleet) => {
    const secrets = { OLD: fleet.secret, NEW: 'b'.repeat(64) }
    await fleet.start(replicaCount)
    await fleet.settled()
    splitSecret(fleet)

    const worker = await workingClient(fleet, { SECRET: `${secrets.OLD},${secrets.NEW}` })

    for (const step of readCode(security, 'sh').filter((code) => code.startsWith('SECRET='))) {
      fleet.secret = await run(fleet, `${step}printf %s "$SECRET"`, secrets)
      await fleet.roll()
    }
    await worker.assertSameSession()
    assert.deepEqual(fleet.history.of('failure'), [])
    await fleet.stop([worker.id])

    writeFileSync(join(fleet.folder, 'job.mjs'), readmeJob())
    const outdated = fleet.shell('node job.mjs', { SECRET: secrets.OLD })
    await until('the old secret is refused', () => /CONCLAVE_WAITING.*secret/.test(outdated.text))
    await outdated.kill()
  }
}

export async function bucketAccess(fleet: Fleet): Promise<void> {
  await writeAndStop(fleet)
  const { length } = fleet.relay.requests
  const dump = await run(fleet, block(security, 'backups export'), withoutSecret)
  assert.match(dump, /"path":"\/shop\/counters\/count"/)
  const methods = fleet.relay.requests.slice(length).map((request) => request.split(' ')[0])
  assert.deepEqual(new Set(methods), new Set(['GET']))

  // A replica with any secret can adopt the data of a service that has stopped.
  fleet.secret = '9d3e71b0c4a85f26e8017b5d3a9c64f2'.repeat(2)
  const waiting = fleet.shell(`node "${fleet.program}" 1000`)
  const setting = (): string | undefined => /(conclave\.)?adopt=\w+/.exec(waiting.text)?.[0]
  await until('the replica names the setting', () => setting() !== undefined)
  await waiting.kill()
  fleet.variables = { ENSEMBLE: `${fleet.variables.ENSEMBLE}&${setting()!}` }
  await fleet.start()
  fleet.history.assertNoLoss()

  await run(fleet, restoring('backups reset'), withoutSecret)
  await untilBackAt(fleet, 0, 0)
}
