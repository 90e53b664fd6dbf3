/**
 * The table of the rule of identity (U22), on a database and on a bucket: the changes after which a service continues without a person,
 * and the processes that must leave it untouched. Those run the README's job, which prints a line once it serves.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CopyObjectCommand, ListObjectsV2Command } from '@aws-sdk/client-s3'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import type { ServiceProcess } from '../../../support/processes/service-process.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { role } from '../harness/storage/database.ts'
import { Relay } from '../harness/storage/relay.ts'
import { s3ClientOf } from '../harness/storage/s3-servers.ts'
import { cloud, isDatabase } from '../harness/storage/server.ts'
import { bucketName, secrets } from '../harness/storage/vendor.ts'
import { databaseEvents } from '../harness/database-faults.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { move, readmeJob, revokeKey, splitSecret } from '../harness/operator.ts'
import type { StepsOf } from '../harness/program.ts'

type Steps = StepsOf<unknown>

const otherSecret = 'd41f6b0c97e2a8355c1e7f904ab6d823e05c9a71f3b48d26c7095ea1b3f8d642'
const report = 'writes the report'

/** An event beside a service of one replica, and then a rollout. No write may be lost. */
function continuesAfter(change: (fleet: Fleet) => Promise<unknown>): Steps {
  return async (fleet) => {
    await fleet.start()
    await change(fleet)
    await fleet.roll()
    fleet.history.assertNoLoss()
  }
}

/** Returns the service's URL with another address, which leads to this port. */
async function urlThrough({ server, subnet }: Fleet, endpoint = server.endpoint): Promise<string> {
  return server.urlOf('shop', bucketName, await new Relay(endpoint).listen(subnet.gateway))
}

async function useNewUser(fleet: Fleet): Promise<void> {
  await fleet.server.postgres.query(
    `CREATE ROLE next LOGIN PASSWORD '${secrets.right}' IN ROLE ${role}`,
  )
  fleet.variables = { ENSEMBLE: fleet.variables.ENSEMBLE.replace('//', '//next@') }
}

/** The running replica cannot write any more, so nothing proves that the new URL leads to its database. */
async function lockOutOldUser(fleet: Fleet): Promise<void> {
  const [{ postgres }, old] = [fleet.server, fleet.ids]
  await useNewUser(fleet)
  await postgres.query(`ALTER ROLE ${role} NOLOGIN`)
  await postgres.stop()
  await postgres.start()
  await fleet.start()
  // Its calls never end, so it cannot drain.
  await fleet.kill(old)
}

async function failOverToNewUrl(fleet: Fleet): Promise<void> {
  const { postgres } = fleet.server
  const standby = await startPostgres({ standbyOf: postgres })
  fleet.atEnd(() => standby.close())
  await postgres.stop('SIGQUIT')
  await standby.query('SELECT pg_promote()')
  const url = await urlThrough(fleet, `http://127.0.0.1:${standby.port}`)
  const { host, pathname } = new URL(url)
  fleet.variables = { ENSEMBLE: `${url}&conclave.movedTo=${host}${pathname}` }
}

async function rotateSecret(fleet: Fleet): Promise<void> {
  splitSecret(fleet)
  fleet.secret = `${fleet.secret},${otherSecret}`
  await fleet.roll()
  fleet.secret = otherSecret
}

function moveToPrefix(fleet: Fleet): Promise<void> {
  return move(fleet, fleet.variables.ENSEMBLE.replace(/shop(?=\?|$)/, 'moved'))
}

const ofLastRelease: Steps = async (fleet) => {
  await fleet.use(lastRelease)
  await fleet.start()
  await fleet.stop(fleet.ids)
  await fleet.use('current')
  await fleet.start()
  fleet.history.assertNoLoss()
}

/** Copies the storage as an operator would, and returns the URL of the copy. */
async function copyOf(fleet: Fleet): Promise<string> {
  const { server, variables } = fleet
  if (isDatabase(cloud)) {
    await server.postgres.run('pg_dump', '--format=custom', '--file=dump', bucketName)
    await server.postgres.query(`CREATE DATABASE staging OWNER ${role}`)
    await server.postgres.run('pg_restore', '--dbname=staging', 'dump')
    return variables.ENSEMBLE.replace(`/${bucketName}`, '/staging')
  }
  const [client, Bucket] = [s3ClientOf(server.endpoint), bucketName]
  const keysBelow = async (Prefix: string): Promise<string[]> =>
    (await client.send(new ListObjectsV2Command({ Bucket, Prefix }))).Contents!.map(
      ({ Key }) => Key!,
    )
  const copy = (key: string): Promise<unknown> => {
    const Key = key.replace('shop/', 'staging/')
    return client.send(new CopyObjectCommand({ Bucket, Key, CopySource: `${Bucket}/${key}` }))
  }
  // The head comes first, so that the copy has all runs that it names.
  await copy('shop/head')
  for (const key of await keysBelow('shop/chains/')) await copy(key)
  return variables.ENSEMBLE.replace('/shop', '/staging')
}

function startJob(fleet: Fleet, env: NodeJS.ProcessEnv, file = 'job.mjs'): ServiceProcess {
  const job = readmeJob()
  writeFileSync(join(fleet.folder, 'job.mjs'), job)
  writeFileSync(
    join(fleet.folder, 'client.mjs'),
    job.replace('ensemble:', 'replica: false, ensemble:'),
  )
  return fleet.shell(`cd "$(mktemp -d -p .)"; node ../${file}`, env)
}

/** Starts a process that must wait for this reason, for longer than any proof takes. Returns what it has printed. */
async function refused(
  fleet: Fleet,
  env: NodeJS.ProcessEnv,
  reason: RegExp,
  file?: string,
): Promise<string> {
  const job = startJob(fleet, env, file)
  await until(`the process says ${String(reason)}`, () => reason.test(job.text), patienceMs)
  await sleep(15_000)
  for (const id of fleet.ids) {
    const { members } = (await fleet.statusOf(id))!
    assert.equal(members.filter(({ hasLeft }) => !hasLeft).length, 1, 'it has joined')
  }
  await job.kill()
  assert(!job.text.includes(report), 'it has served')
  return job.text
}

/** Takes the step that a refusal has named. */
async function adopted(fleet: Fleet, url: string, refusal: string): Promise<void> {
  const [setting] = /(conclave\.)?adopt=\w+/.exec(refusal)!
  const job = startJob(fleet, { ENSEMBLE: `${url}&${setting}`, SECRET: otherSecret })
  await until('the process serves', () => job.text.includes(report), patienceMs)
  assert.doesNotMatch(job.text, /CONCLAVE_BOOTSTRAP/)
  await job.kill()
}

async function stagingOnCopy(fleet: Fleet): Promise<void> {
  const ENSEMBLE = await copyOf(fleet)
  const [refusal] = await Promise.all([
    refused(fleet, { ENSEMBLE }, /still serve with this secret/),
    refused(fleet, { ENSEMBLE }, /may be a copy/, 'client.mjs'),
    refused(fleet, { ENSEMBLE, SECRET: otherSecret }, /a service with another secret/),
  ])
  await adopted(fleet, ENSEMBLE, refusal)
}

function previewInSchema(fleet: Fleet): Promise<unknown> {
  const env = { ENSEMBLE: `${fleet.variables.ENSEMBLE}&schema=preview` }
  const reason = /the schema "public", while this URL has "preview"/
  return Promise.all([refused(fleet, env, reason), refused(fleet, env, reason, 'client.mjs')])
}

/** The service is stopped meanwhile, as in a deploy that stops first. */
async function secondProgram(fleet: Fleet): Promise<void> {
  await fleet.stop(fleet.ids)
  await refused(fleet, { SECRET: otherSecret }, /a service with another secret/)
  await fleet.start()
}

/** The former head still names the running replica. */
async function formerUrl(fleet: Fleet): Promise<void> {
  const { ENSEMBLE } = fleet.variables
  await moveToPrefix(fleet)
  await refused(fleet, { ENSEMBLE }, /has been moved to/)
  await fleet.roll()
  await refused(fleet, { ENSEMBLE }, /has been moved to/)
}

const everywhere: Record<string, Steps> = {
  password: continuesAfter(revokeKey),
  pooler: continuesAfter(
    async (fleet) => (fleet.variables = { ENSEMBLE: await urlThrough(fleet) }),
  ),
  rotation: continuesAfter(rotateSecret),
  move: continuesAfter(moveToPrefix),
  'last-release': ofLastRelease,
  copy: continuesAfter(stagingOnCopy),
  secret: continuesAfter(secondProgram),
  'former-url': continuesAfter(formerUrl),
}

const inDatabases: Record<string, Steps> = {
  user: continuesAfter(useNewUser),
  'user-after-restart': continuesAfter(lockOutOldUser),
  failover: continuesAfter(async (fleet) => {
    await (await databaseEvents.promotion(fleet.server.postgres, fleet)).happen()
  }),
  'declared-failover': continuesAfter(failOverToNewUrl),
  schema: continuesAfter(previewInSchema),
}

export const identityCases = { ...(isDatabase(cloud) && inDatabases), ...everywhere }
