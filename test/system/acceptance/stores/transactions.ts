/**
 * Part of `npm run suite -- libraries`: the option `tx` with the latest release of each library that the manual names, behind
 * PgBouncer. They are large, so it installs them into a temporary folder, or uses those in the folder `CONCLAVE_LIBRARIES`.
 */
import assert from 'node:assert/strict'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { after, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { join, type Queue, type SqlTransaction } from 'conclave/recipes'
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
  ...[
    'prisma@7',
    '@prisma/client@7',
    '@prisma/adapter-pg@7',
    '@mikro-orm/core',
    '@mikro-orm/postgresql',
  ],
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

const mistake = new Error('the order is invalid')

/** Returns a transaction that has ended, and whose connection is idle. */
async function endedIn(library: Library, end: 'commit' | 'rollback'): Promise<SqlTransaction> {
  let ended: SqlTransaction | undefined
  const running = library.transaction(async (tx) => {
    ended = tx
    if (end === 'rollback') throw mistake
  })
  await (end === 'commit' ? running : assert.rejects(running, mistake))
  return ended!
}

/** Each case resolves with the ids of the jobs that must exist afterwards. */
const cases: Record<string, (queue: Queue, library: Library) => Promise<string[]>> = {
  async 'a transaction that commits'(queue, library) {
    await library.transaction(async (tx) => {
      assert.deepEqual(await queue.add("it's $1 ? :a", { tx, id: 'a' }), { id: 'a' })
      const others = [
        { data: 2, id: 'b' },
        { data: 3, id: 'c' },
      ]
      await Promise.all([queue.addAll(others, { tx }), queue.add(4, { tx, id: 'd' })])
      assert.equal(await queue.get('a'), undefined)
    })
    assert.equal((await queue.get('a'))?.data, "it's $1 ? :a")
    return ['a', 'b', 'c', 'd']
  },
  async 'a transaction that rolls back'(queue, library) {
    const running = library.transaction(async (tx) => {
      await queue.add(1, { tx, id: 'a' })
      throw mistake
    })
    await assert.rejects(running, mistake)
    return []
  },
  async 'its pool'(queue, { pool }) {
    await assert.rejects(queue.add(1, { tx: pool, id: 'a' }), /is not in a transaction/)
    return []
  },
  async 'a transaction that has committed'(queue, library) {
    await assert.rejects(queue.add(1, { tx: await endedIn(library, 'commit'), id: 'a' }))
    return []
  },
  async 'a transaction that has rolled back'(queue, library) {
    await assert.rejects(queue.add(1, { tx: await endedIn(library, 'rollback'), id: 'a' }))
    return []
  },
  async 'a transaction that rolls back during the call, while the next one begins'(queue, library) {
    let adding: Promise<unknown> | undefined
    const running = library.transaction(async (tx) => {
      adding = queue.add(1, { tx, id: 'a' }).catch(() => undefined)
      throw mistake
    })
    await assert.rejects(running, mistake)
    await library.transaction(async (tx) => {
      await queue.add(2, { tx, id: 'b' })
      await adding
    })
    return ['b']
  },
}

void describe('the option tx', () => {
  for (const [name, open] of Object.entries(libraries)) {
    for (const [given, check] of Object.entries(cases))
      void test(`${name}: ${given}`, async (context) => {
        const [queue, library] = [app.queue(`${name}: ${given}`), await open(pooler.address)]
        context.after(() => library.close())
        const expected = await check(queue, library)
        const jobs = await Promise.all(['a', 'b', 'c', 'd'].map((id) => queue.get(id)))
        assert.deepEqual(
          jobs.flatMap((job) => job?.id ?? []),
          expected,
        )
      })
    void test(`${name}: a transaction on another database`, async (context) => {
      const library = await open(pooler.address.replace(/postgres$/, 'other'))
      context.after(() => library.close())
      const adding = library.transaction((tx) => app.queue(name).add(5, { tx }))
      await assert.rejects(adding, /on another database than ENSEMBLE/)
    })
  }
  after(async () => {
    await app.close()
    await pooler.close()
    await server.close()
    rmSync(folder, { recursive: true, force: true })
  })
})
