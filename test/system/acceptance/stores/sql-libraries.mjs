// Opens each library as its own manual does. transactions.ts copies this file to where they are installed.
import { EntitySchema, MikroORM } from '@mikro-orm/postgresql'
import { PrismaPg } from '@prisma/adapter-pg'
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import prisma8 from '@prisma/orm-postgres/runtime'
import { drizzle } from 'drizzle-orm/node-postgres'
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js'
import knex from 'knex'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import postgres from 'postgres'
import { DataSource } from 'typeorm'
import prisma7 from './generated/index.js'

const poolAt = (connectionString) => new pg.Pool({ connectionString })
/** For those that have a method `transaction`. */
const usual = (pool, close) => ({ pool, transaction: (fn) => pool.transaction(fn), close })
const openTypeOrm = (url) => new DataSource({ type: 'postgres', url }).initialize()

async function between(begin, commit, rollBack, fn) {
  await begin()
  await fn().then(commit, async (error) => {
    await rollBack()
    throw error
  })
}

/** `txOf` makes the option `tx` of a client or of the pool. */
function openPg(url, txOf) {
  const pool = poolAt(url)
  const transaction = async (fn) => {
    const client = await pool.connect()
    const steps = ['BEGIN', 'COMMIT', 'ROLLBACK'].map((sql) => () => client.query(sql))
    await between(...steps, () => fn(txOf(client))).finally(() => client.release())
  }
  return { pool: txOf(pool), transaction, close: () => pool.end() }
}

export const libraries = {
  pg: (url) => openPg(url, (client) => client),
  'pg in the extended protocol': (url) =>
    openPg(url, (client) => (text) => client.query({ text, queryMode: 'extended' })),
  Kysely(url) {
    const db = new Kysely({ dialect: new PostgresDialect({ pool: poolAt(url) }) })
    return { ...usual(db, () => db.destroy()), transaction: (fn) => db.transaction().execute(fn) }
  },
  Drizzle(url) {
    const db = drizzle(url)
    return usual(db, () => db.$client.end())
  },
  'Drizzle on Postgres.js'(url) {
    const db = drizzleOnPostgresJs(postgres(url, { prepare: false }))
    return usual(db, () => db.$client.end())
  },
  'Prisma 7'(connectionString) {
    const db = new prisma7.PrismaClient({ adapter: new PrismaPg({ connectionString }) })
    const transaction = (fn) => db.$transaction(fn, { maxWait: 60_000, timeout: 60_000 })
    return { pool: db, transaction, close: () => db.$disconnect() }
  },
  'Prisma 8'(url) {
    const requiredCapabilities = [...postgres15, ...postgresDriver]
    const contract = defineContract({ requiredCapabilities }, () => ({ models: {} }))
    // Its own pool sends a startup parameter that PgBouncer 1.18 refuses.
    const pool = poolAt(url)
    const db = prisma8({ contract, pg: pool })
    return usual(db, () => db.close().then(() => pool.end()))
  },
  async TypeORM(url) {
    const source = await openTypeOrm(url)
    return usual(source.manager, () => source.destroy())
  },
  async "TypeORM's query runner"(url) {
    const source = await openTypeOrm(url)
    const transaction = async (fn) => {
      const runner = source.createQueryRunner()
      const steps = ['start', 'commit', 'rollback'].map(
        (verb) => () => runner[`${verb}Transaction`](),
      )
      await between(...steps, () => fn(runner)).finally(() => runner.release())
    }
    return { pool: source, transaction, close: () => source.destroy() }
  },
  async MikroORM(clientUrl) {
    const order = new EntitySchema({
      name: 'Order',
      properties: { id: { type: 'number', primary: true } },
    })
    const orm = await MikroORM.init({ clientUrl, entities: [order] })
    const transaction = (fn) => orm.em.fork().transactional(fn)
    return { pool: orm.em.fork(), transaction, close: () => orm.close() }
  },
  Knex(connection) {
    const db = knex({ client: 'pg', connection })
    return usual(db, () => db.destroy())
  },
  'Postgres.js'(url) {
    const sql = postgres(url, { prepare: false })
    return { pool: sql, transaction: (fn) => sql.begin(fn), close: () => sql.end() }
  },
}
