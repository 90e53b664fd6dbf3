/** The rows of the table in docs/production/outages.md: how each trouble begins and ends, and what it must cause. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Client } from 'pg'
import { sleep } from '../../../support/processes/waiting.ts'
import {
  dropPackets,
  startBucket,
  startDatabase,
  type Bucket,
  type Database,
  type Storage,
} from './storages.ts'

type End = () => unknown

export interface Expected {
  readonly durationMs: number
  /** `outage`: calls fail fast. `slow`: writes end, but can outlast the default limit. `none`: every call succeeds. */
  readonly effect: 'outage' | 'slow' | 'none'
  /** What the first warning says besides the storage's name. */
  readonly cause?: RegExp
  readonly commitMs?: number
}

export interface Trouble extends Expected {
  readonly start: (folder: string) => Promise<Storage & { begin(): Promise<End> }>
}

function on<Kind extends Storage>(
  start: (folder: string) => Promise<Kind>,
  expected: Expected,
  begin: (storage: Kind) => End | Promise<End>,
): Trouble {
  return {
    ...expected,
    async start(folder) {
      const storage = await start(folder)
      return { ...storage, begin: async () => begin(storage) }
    },
  }
}

const direct = (): Promise<Database> => startDatabase()
const pooled = (): Promise<Database> => startDatabase(true)
const outage = (cause: RegExp, durationMs = 20_000): Expected => ({
  effect: 'outage',
  cause,
  durationMs,
})
const slow = (commitMs: number): Expected => ({
  effect: commitMs < 1_000 ? 'none' : 'slow',
  commitMs,
  durationMs: Math.max(15_000, 12 * commitMs),
})

async function stop({ server }: Database): Promise<End> {
  await server.stop()
  return () => server.start()
}

/** Each transaction that writes sleeps at its commit. */
async function delayCommits({ server }: Database, commitMs: number): Promise<End> {
  const delay = (seconds: number): string =>
    `CREATE OR REPLACE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(${seconds}); RETURN NULL; END $$`
  const trigger =
    'CREATE CONSTRAINT TRIGGER slow AFTER INSERT OR UPDATE ON conclave.objects INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow()'
  await server.query(`${delay(commitMs / 1_000)}; ${trigger}`, 'shop')
  return () => server.query(delay(0), 'shop')
}

/** Conclave's idle connections close during the trial, and cannot be opened again. */
async function refuseConnections({ server }: Database): Promise<End> {
  await server.query('ALTER DATABASE shop CONNECTION LIMIT 0')
  return () => server.query('ALTER DATABASE shop CONNECTION LIMIT -1')
}

/** Holds all 20 connections of the pooler in transactions. */
async function fillPooler({ url }: Database): Promise<End> {
  const clients = Array.from({ length: 20 }, () => new Client(url))
  for (const client of clients) await client.connect().then(() => client.query('BEGIN'))
  return () => Promise.all(clients.map((client) => client.end()))
}

async function refuseWrites({ server }: Database): Promise<End> {
  const set = async (value: string): Promise<void> => {
    await server.query(`ALTER SYSTEM SET default_transaction_read_only = ${value}`)
    await server.query('SELECT pg_reload_conf()')
  }
  await set('on')
  return () => set('off')
}

/** The tables are on a small disk of their own. A full disk under the WAL stops the server instead. */
async function onSmallDisk(): Promise<Database> {
  const database = await startDatabase()
  const { server } = database
  const disk = join(server.folder, 'disk')
  mkdirSync(disk)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m,mode=700,uid=postgres', 'tmpfs', disk])
  await server.query(`CREATE TABLESPACE small LOCATION '${disk}'`)
  await server.query('ALTER DATABASE shop SET TABLESPACE small')
  const close = async (): Promise<void> => {
    await server.stop('SIGQUIT')
    execFileSync('umount', ['--lazy', disk])
    await database.close()
  }
  return { ...database, close }
}

async function fillDisk({ server }: Database): Promise<End> {
  const file = join(server.folder, 'disk/filler')
  await writeFile(file, Buffer.alloc(32 * 2 ** 20)).catch(() => undefined)
  // The last pages of the table still take a few rows.
  await sleep(500)
  return () => rmSync(file)
}

function stopBucket({ proxy, port }: Bucket): End {
  proxy.close().closeAllConnections()
  return () => once(proxy.listen(port, '127.0.0.1'), 'listening')
}

function changePuts(change: Partial<Bucket['puts']>): (bucket: Bucket) => End {
  return ({ puts }) => {
    const before = { ...puts }
    Object.assign(puts, change)
    return () => Object.assign(puts, before)
  }
}

const noAnswer = /has not answered|has confirmed no write/
const refused = /ECONNREFUSED/
const drop = ({ port }: Storage): End => dropPackets(port)
const commitsMs = [500, 2_000, 5_000]

export const troubles: Readonly<Record<string, Trouble>> = {
  down: on(direct, outage(refused, 60_000), stop),
  restart: on(direct, { effect: 'none', durationMs: 500 }, stop),
  dropped: on(direct, outage(noAnswer), drop),
  ...Object.fromEntries(
    commitsMs.map((ms) => [`slow-${ms}`, on(direct, slow(ms), (one) => delayCommits(one, ms))]),
  ),
  'no-connection': on(direct, { effect: 'none', durationMs: 25_000 }, refuseConnections),
  'full-pooler': on(pooled, outage(noAnswer, 45_000), fillPooler),
  'read-only': on(direct, outage(/read-only/), refuseWrites),
  'full-disk': on(onSmallDisk, outage(/disk is full/), fillDisk),
  'bucket-down': on(startBucket, outage(/ECONNREFUSED|no write/, 60_000), stopBucket),
  'bucket-restart': on(startBucket, { effect: 'none', durationMs: 500 }, stopBucket),
  'bucket-dropped': on(startBucket, outage(noAnswer), drop),
  ...Object.fromEntries(
    commitsMs.map((ms) => [
      `bucket-slow-${ms}`,
      on(startBucket, slow(ms), changePuts({ delayMs: ms })),
    ]),
  ),
  'bucket-read-only': on(
    startBucket,
    outage(/access is denied/),
    changePuts({ refusal: [403, 'AccessDenied'] }),
  ),
  'bucket-full': on(
    startBucket,
    outage(/disk is full/),
    changePuts({ refusal: [507, 'XMinioStorageFull'] }),
  ),
}
