/**
 * `npm run bench -- wal [--megabytes 24] [--writes 4400] [--restores 3] [--checkout .]`: the WAL that small durable writes cause in
 * PostgreSQL beside so much data, and then the time to read the data back, as a restore does. `--checkout` is a built copy of this
 * repository, such as that of a release. The WAL of `--writes` below the length of a chain includes no snapshot.
 */
import { randomBytes } from 'node:crypto'
import { createWriteStream, mkdtempSync, rmSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type * as Backup from 'conclave/backup'
import type * as Recipes from 'conclave/recipes'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import { freePorts } from '../test/support/processes/free-ports.ts'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'
import { answerHelp } from '../test/support/usage.ts'
import { median } from './harness.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '24' },
    writes: { type: 'string', default: '4400' },
    restores: { type: 'string', default: '3' },
    checkout: { type: 'string', default: '.' },
  },
})
const writeCount = Number(values.writes)
const documentBytes = 200_000
const documentCount = Math.round((1e6 * Number(values.megabytes)) / documentBytes)
if (!(documentCount > 0 && writeCount > 0))
  throw new Error('--megabytes and --writes must be numbers above 0')

const built = <Module>(name: string): Promise<Module> =>
  import(pathToFileURL(resolve(values.checkout, `packages/conclave/dist/${name}.js`)).href)
const { join: joinService } = await built<typeof Recipes>('recipes')
const { exportBackup } = await built<typeof Backup>('backup')
// The peer's thread would inherit the conditions of the sources.
process.execArgv = []

// A checkpoint would add full pages at a moment that depends on the speed of the machine.
const settings = { checkpoint_timeout: '1d', max_wal_size: '20GB' }
const server = await startPostgres({ settings })
const dir = mkdtempSync(join(tmpdir(), 'conclave-wal-'))

async function numberOf(query: string): Promise<number> {
  const [row = {}] = await server.query(`SELECT ${query}`)
  return Number(Object.values(row)[0])
}

const walBytes = (): Promise<number> => numberOf("pg_current_wal_insert_lsn() - '0/0'")
const snapshotCount = (): Promise<number> =>
  numberOf("count(*) FROM conclave.objects WHERE key LIKE '%-last.gz'")

/** Returns the position of the WAL once no snapshot is in flight. */
async function settledWalBytes(): Promise<number> {
  for (let before = await walBytes(); ;) {
    await sleep(5_000)
    const now = await walBytes()
    if (now - before < 100_000) return now
    before = now
  }
}

async function write(): Promise<void> {
  const [port = 0] = await freePorts(1)
  const ensemble = `${server.address}?conclave.address=127.0.0.1:${port}&conclave.port=${port}`
  const source = { dir, ensemble, secret: randomBytes(32).toString('hex') }
  await using app = await joinService(source, '/shop')
  const session = await app.session()
  const invoice = (): Promise<number> => app.durable(() => app.counter('invoices').add(1))
  for (let at = 0; at < documentCount; at += 1)
    await session.create(`/document-${at}`, randomBytes(documentBytes))
  await invoice()
  // The measurement begins with a new chain that has all data. That is due once the log has outgrown the data.
  await settledWalBytes()
  for (let at = 0, count = await snapshotCount(); (await snapshotCount()) === count; at += 1) {
    await session.set(`/document-${at % documentCount}`, randomBytes(documentBytes))
    await invoice()
  }
  await invoice()
  const [before, snapshotsBefore] = [await settledWalBytes(), await snapshotCount()]
  for (let count = 0; count < writeCount; count += 1) await invoice()
  const bytes = (await settledWalBytes()) - before
  console.log(
    `WAL of ${writeCount} small durable writes beside ${values.megabytes} MB: ${(bytes / 1e6).toFixed(1)} MB, ${Math.round(bytes / writeCount)} bytes each, with ${(await snapshotCount()) - snapshotsBefore} snapshots`,
  )
}

/** Downloads and replays the chain, and packs the result. A new replica also waits for the head, and writes its store. */
async function restore(): Promise<{ readonly ms: number; readonly cpuMs: number }> {
  const [begunMs, usage] = [nowMs(), process.cpuUsage()]
  await pipeline(exportBackup(server.address), createWriteStream(devNull))
  const { user, system } = process.cpuUsage(usage)
  return { ms: nowMs() - begunMs, cpuMs: (user + system) / 1_000 }
}

try {
  await write()
  const restores: Awaited<ReturnType<typeof restore>>[] = []
  while (restores.length < Number(values.restores)) restores.push(await restore())
  const seconds = (key: 'ms' | 'cpuMs'): string =>
    `${(median(restores.map((one) => one[key])) / 1_000).toFixed(2)} s`
  const runCount = await numberOf(`count(*) FROM conclave.objects WHERE key LIKE (
    SELECT 'chains/' || (convert_from(bytes, 'UTF8')::json #>> '{chain,id}') || '/log-%' FROM conclave.objects WHERE key = 'head')`)
  if (restores.length > 0)
    console.log(
      `restore of a snapshot and ${runCount} runs: ${seconds('ms')}, with ${seconds('cpuMs')} of CPU time outside the database (medians of ${restores.length})`,
    )
} finally {
  await server.close()
  rmSync(dir, { recursive: true, force: true })
}
