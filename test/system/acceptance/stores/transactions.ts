/**
 * Part of `npm run suite -- libraries`: the option `tx` with the latest release of each library that the manual names, behind
 * PgBouncer. They are large, so it installs them into a temporary folder, or uses those in the folder `CONCLAVE_LIBRARIES`.
 */
import assert from 'node:assert/strict'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { after, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { join, type SqlTransaction } from 'conclave/recipes'
import { Project, run } from '../../../package/install/project.ts'
import { startPgBouncer } from '../../../support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'

/** What sql-libraries.mjs makes of each library. */
interface Library {
  /** Commits if the callback resolves, and rolls back otherwise. */
  transaction(callback: (tx: SqlTransaction) => Promise<unknown>): Promise<unknown>
  /** What looks like a transaction, and is none. */
  readonly pool: SqlTransaction
  close(): Promise<unknown>
}

const packages = [
  ...['pg', 'kysely', 'drizzle-orm', 'typeorm', 'knex', 'postgres', '@prisma/orm-postgres'],
  ...['prisma@7', '@prisma/client@7', '@prisma/adapter-pg@7'],
]
const prismaSchema = `generator client {
  provider = "prisma-client-js"
  output = "./generated"
}
datasource db {
  provider = "postgresql"
}
model Order {
  id Int @id
}
`

async function install(folder: string): Promise<string> {
  const project = new Project(folder)
  project.write('schema.prisma', prismaSchema)
  await project.install(['--ignore-scripts', ...packages])
  // The generator needs neither the engine for migrations nor the check for updates, which would both be downloaded.
  const env = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' }
  await run('npm', ['exec', '--', 'prisma', 'generate'], { cwd: folder, env })
  return folder
}

const folder = mkdtempSync(`${tmpdir()}/conclave-transactions-`)
const installed = process.env['CONCLAVE_LIBRARIES'] ?? (await install(`${folder}/project`))
const program = `${installed}/sql-libraries.mjs`
copyFileSync(new URL('sql-libraries.mjs', import.meta.url), program)
const { libraries } = (await import(pathToFileURL(program).href)) as {
  libraries: Record<string, (url: string) => Promise<Library>>
}

const server = await startPostgres()
await server.query('CREATE DATABASE other')
const pooler = await startPgBouncer(server)
const [port = 0] = await freePorts(1)
const own = { dir: `${folder}/data`, listen: { host: '127.0.0.1', port } }
const secret = 'the secret of this test'
const app = await join({ ...own, ensemble: pooler.address, secret }, '/shop')

async function checkJobsOf(name: string, library: Library): Promise<void> {
  const queue = app.queue(name)
  const mistake = new Error('the order is invalid')
  const rollingBack = library.transaction(async (tx) => {
    await queue.add('rolled back', { tx })
    throw mistake
  })
  await assert.rejects(rollingBack, mistake)
  await library.transaction(async (tx) => {
    await queue.add("it's $1 ? :a", { tx, id: 'first' })
    await queue.addAll([{ data: 2 }, { data: 3, id: 'last' }], { tx })
    assert.equal(await queue.get('first'), undefined)
  })
  assert.equal((await queue.get('last'))?.data, 3)
  assert.equal((await queue.get('first'))?.data, "it's $1 ? :a")
  await assert.rejects(queue.add(4, { tx: library.pool, id: 'pool' }), /is not in a transaction/)
  assert.equal(await queue.get('pool'), undefined)
  assert.equal((await queue.counts()).waiting, 3)
}

void describe('the option tx', () => {
  for (const [name, open] of Object.entries(libraries)) {
    void test(`follows a transaction of ${name}, and refuses its pool`, async (context) => {
      const library = await open(pooler.address)
      context.after(() => library.close())
      await checkJobsOf(name, library)
    })
    void test(`refuses a transaction of ${name} on another database`, async (context) => {
      const library = await open(pooler.address.replace(/postgres$/, 'other'))
      context.after(() => library.close())
      const adding = library.transaction((tx) => app.queue(name).add(5, { tx }))
      await assert.rejects(adding, /is on a database without the table/)
    })
  }
  after(async () => {
    await app.close()
    await pooler.close()
    await server.close()
    rmSync(folder, { recursive: true, force: true })
  })
})
