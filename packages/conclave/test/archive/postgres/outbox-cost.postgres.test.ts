/** How much of the outbox table its statements read, and that they miss no row by skipping the others. */
import type { OutboxTable } from '@conclave/recipes'
import { afterAll, describe, expect, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { nowMs, until } from '../../../../../test/support/processes/waiting.ts'
import { newOwner, urlOf } from './databases.ts'
import { adviceIn, begin, newOutbox, outboxAt, rowOf, signal } from './outbox-tables.ts'

const server = await startPostgres({
  settings: { autovacuum: 'off', max_prepared_transactions: 1 },
})
afterAll(() => server.close())

/** Commits rows without the trigger. */
function fill(database: string, queue: string, count: number): Promise<unknown> {
  return server.query(
    `SET session_replication_role = replica;
    INSERT INTO conclave.outbox (token, prefix, app, queue, id, options, data)
    SELECT md5(random()::text), '', '/shop', '${queue}', n::text::bytea, '{}', '' FROM generate_series(1, ${count}) n`,
    database,
  )
}

/** Polls for long enough that the marks rise as far as they can. */
async function settle(outbox: OutboxTable): Promise<void> {
  const endMs = nowMs() + 700
  await until('the end', async () => (await outbox.survey([], signal), nowMs() > endMs))
}

/** Closes the outbox, because a connection reports its reads when it ends. */
async function blocksReadBy(outbox: OutboxTable, database: string): Promise<number> {
  outbox.close()
  const others = `SELECT FROM pg_stat_activity WHERE datname = '${database}' AND xact_start IS NULL`
  await until('its connection ends', async () => (await server.query(others)).length === 0)
  const [row] = await server.query<{ count: string }>(
    `SELECT heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read AS count
    FROM pg_statio_user_tables WHERE relname = 'outbox'`,
    database,
  )
  await server.query('SELECT pg_stat_reset()', database)
  return Number(row!.count)
}

describe('a lookup of ids', () => {
  test.each(['new', 'upgraded'])('reads no backlog in a table that is %s', async (age) => {
    const { name, url, outbox: first } = await newOutbox(server)
    if (age === 'upgraded') await server.query('DROP INDEX conclave.outbox_id_idx', name)
    await fill(name, 'q', 10_000)
    await first.upgrade(signal)
    await blocksReadBy(first, name)

    const { outbox } = await outboxAt(url)
    expect(await outbox.find([], 'q', ['7', 'none', '9999'], signal)).toEqual(['7', '9999'])
    expect(await blocksReadBy(outbox, name)).toBeLessThan(20)
  })

  test('works without the index, whose statement a role that cannot add it names', async () => {
    const [{ name }, role] = [await newOutbox(server), await newOwner(server)]
    await server.query(
      `DROP INDEX conclave.outbox_id_idx; REVOKE ALL ON conclave.outbox_seq_seq FROM PUBLIC;
      GRANT USAGE ON SCHEMA conclave TO ${role}; GRANT SELECT, DELETE ON conclave.outbox TO ${role}`,
      name,
    )
    await fill(name, 'q', 100)
    const { outbox } = await outboxAt(urlOf(server, role, name))
    expect((await outbox.survey([], signal)).queues).toEqual(['q'])
    expect(await outbox.find([], 'q', ['7'], signal)).toEqual(['7'])
    await server.query(await outbox.upgrade(signal).then(String, adviceIn), name)
    await expect(outbox.upgrade(signal)).resolves.toBeUndefined()
  })
})

describe('a poll', () => {
  test('skips the deleted rows that a snapshot keeps, beside a queue whose rows stay', async () => {
    const { name, url, outbox: first } = await newOutbox(server)
    await (await begin(url, 'ISOLATION LEVEL REPEATABLE READ')).query('SELECT 1')
    await fill(name, 'full', 1)
    await fill(name, 'q', 20_000)
    await blocksReadBy(first, name)
    const { outbox, ids } = await outboxAt(url)
    await settle(outbox)
    await outbox.clear([], 'q', signal)
    await settle(outbox)
    await fill(name, 'q', 1)

    const pollCount = 200
    for (let count = 0; count < pollCount; count++)
      expect([(await outbox.survey([], signal)).queues, await ids()]).toEqual([
        ['full', 'q'],
        ['1'],
      ])
    // The deletion reads a block for each row. The index alone has over 100.
    expect(await blocksReadBy(outbox, name)).toBeLessThan(21_000 + pollCount * 50)
  })

  test.each([
    ['open', 'SELECT 1', 'COMMIT'],
    ['prepared', "PREPARE TRANSACTION 'late'", "COMMIT PREPARED 'late'"],
  ])('finds a row with an early number, whose transaction was long %s', async (_, pause, end) => {
    const { name, url, outbox, insert, ids } = await newOutbox(server)
    const client = await begin(url)
    await insert(client, [rowOf('late')])
    await client.query('SET CONSTRAINTS ALL IMMEDIATE')
    await fill(name, 'other', 100)
    await settle(outbox)
    await client.query(pause)
    await settle(outbox)
    await client.query(end)
    expect([await ids(), (await outbox.survey([], signal)).queues]).toEqual([
      ['late'],
      ['other', 'q'],
    ])
  })

  test.each([
    ['the table was restored', 'TRUNCATE conclave.outbox RESTART IDENTITY', 200],
    ['its numbers began again', 'ALTER TABLE conclave.outbox ALTER seq RESTART', 1],
  ])('finds the rows after %s', async (_, change, count) => {
    const { name, outbox, ids } = await newOutbox(server)
    await fill(name, 'other', 100)
    await outbox.clear([], 'other', signal)
    await settle(outbox)
    await server.query(change, name)
    await fill(name, 'q', 1)
    await fill(name, 'other', count)
    expect([(await outbox.survey([], signal)).queues, await ids()]).toEqual([['other', 'q'], ['1']])
  })
})
