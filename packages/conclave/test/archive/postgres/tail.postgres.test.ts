/** The SQL of the queues' tails. The package `recipes` tests the queue, on the table in memory that this one must equal. */
import { hash, randomBytes } from 'node:crypto'
import type { RowChanges, TailHead, TailRow, TailTable } from '@conclave/recipes'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { MemoryTail } from '../../../../../test/support/postgres/memory-tail.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { tailTableOf } from '../../../src/archive/postgres/tail/tail-table.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, urlOf } from './databases.ts'
import { adviceIn, begin, signal } from './outbox-tables.ts'

const server = await startPostgres()
afterAll(() => server.close())

const path = '/shop/queues/q'
const noChanges: RowChanges = { added: [], changed: [], deleted: [] }

function tableAt(url: string, prefix?: string): TailTable {
  const place = archiveOption(url)!.place as PostgresTable
  const table = tailTableOf({ ...place, prefix: prefix ?? place.prefix })
  onTestFinished(() => table.close())
  return table
}

function headAt(number: number): TailHead {
  return { number, token: `token ${number}` }
}

function stepTo(number: number) {
  return { from: headAt(number - 1), to: headAt(number) }
}

function rowOf(number: number, fields?: Partial<TailRow>): RowChanges['added'][number] {
  const name = number.toString(36).padStart(20, '0')
  const sizes = { jobCount: 2, bytes: 1_300, groupBytes: 1_250 }
  const marks = { idMarks: [2 ** 51 + number], keyMarks: [] }
  const values = { jobs: randomBytes(40), data: randomBytes(9) }
  return {
    name,
    line: '80000000-0',
    group: '',
    createdMs: 1_000,
    dues: [],
    ...sizes,
    ...marks,
    ...values,
    ...fields,
  }
}

async function sql(url: string, text: string): Promise<Record<string, unknown>[]> {
  const client = await begin(url)
  const result = await client.query<Record<string, unknown>>(text)
  await client.query('COMMIT')
  return result.rows
}

test('random changes and queries give the answers of the table in memory', async () => {
  const url = urlOf(server, await newOwner(server))
  const [real, memory] = [tableAt(url), new MemoryTail()]
  const model = memory.connect(async (_, run) => run())
  let drawCount = 0
  const below = (count: number): number =>
    hash('sha256', String((drawCount += 1)), 'buffer').readUInt32BE() % count
  const of = <const T>(...values: T[]): T => values[below(values.length)]!
  const agree = async (ask: (table: TailTable) => Promise<unknown>): Promise<void> =>
    expect(await ask(real)).toEqual(await ask(model))
  const groups = ['', 'a', 'ab', "'\0 ✓"]
  const newRow = (): RowChanges['added'][number] => {
    const [group, createdMs] = [of(...groups), 1_000 + below(500)]
    const line = `${of('7fffffff', '80000000')}${Buffer.from(group).toString('hex')}-${below(2)}`
    const dues = of([], [], [2_000], [2_000 + below(2_000), 5_000])
    return rowOf(below(400), { group, line, createdMs, dues, keyMarks: of([], [1], [2, 3]) })
  }
  await agree((table) => table.head('t', signal))
  await agree((table) => table.create('t', path, headAt(0), signal))
  for (let number = 1; number <= 30; number += 1) {
    const [stored, nowMs] = [memory.rows, 1_500 + 120 * number]
    const some = stored.filter(() => below(5) === 0)
    const changed = some
      .splice(0, 2)
      .map((row) => ({ ...row, dues: [], idMarks: [], jobs: randomBytes(7) }))
    const added = [...Map.groupBy(Array.from({ length: 8 }, newRow), ({ name }) => name).values()]
      .map(([row]) => row!)
      .filter(({ name }) => !stored.some((row) => row.name === name))
    const changes = { added, changed, deleted: some.map(({ name }) => name) }
    await agree((table) => table.apply('t', stepTo(number), changes, signal))
    await agree((table) =>
      table.apply('t', stepTo(number), { ...noChanges, added: [rowOf(999)] }, signal),
    )

    const any = of(...memory.rows)
    const query = {
      names: [any.name, 'none'],
      idMarks: of(...stored, any).idMarks,
      withData: of(true, false),
    }
    await agree(async (table) => {
      const { head, found } = await table.find('t', query, signal)
      return [head, found.sort((a, b) => a.name.localeCompare(b.name))]
    })
    const [group, from] = [
      of(undefined, ...groups.slice(1)),
      of(undefined, { name: any.name, isPassed: of(true, false) }),
    ]
    const page = {
      order: of('oldest', 'newest'),
      state: of(undefined, 'waiting', 'delayed'),
      from,
      group,
      nowMs,
      limit: 5,
    }
    await agree((table) => table.page('t', page, signal))
    await agree((table) =>
      table.count('t', { group, nowMs, except: [any.name], limit: 10 }, signal),
    )
    await agree((table) => table.measure('t', groups.slice(1), 3, signal))
    await agree((table) => table.lineUp('t', nowMs, signal))
    await agree((table) => table.lines('t', number % 2 === 0 ? '' : any.line, 6, signal))
    await agree((table) => table.firstRows('t', [any.line, '80000000-0'], 3, signal))
    await agree((table) => table.firstOfKeys('t', [1, 3, 4], [any.name], signal))
  }
  const markCount = memory.rows.flatMap((row) => [...row.idMarks, ...row.keyMarks]).length
  const counts =
    'SELECT (SELECT count(*) FROM conclave_tail.tail)::int AS rows, count(*)::int AS marks FROM conclave_tail.tail_marks'
  expect(await sql(url, counts)).toEqual([{ rows: memory.rows.length, marks: markCount }])
  await real.drop('t', signal)
  expect([await real.head('t', signal), await sql(url, counts)]).toEqual([
    undefined,
    [{ rows: 0, marks: 0 }],
  ])
})

test('of several processes that apply one change, one does, and no other service sees it', async () => {
  const url = urlOf(server, await newOwner(server))
  const [tables, other] = [[tableAt(url), tableAt(url), tableAt(url)], tableAt(url, 'other')]
  await Promise.all([...tables, other].map((table) => table.create('t', path, headAt(0), signal)))
  const applyOwn = (table: TailTable, at: number) =>
    table.apply('t', stepTo(1), { ...noChanges, added: [rowOf(at)] }, signal)
  await Promise.all(tables.map(applyOwn))
  const query = {
    names: [],
    idMarks: [0, 1, 2].flatMap((at) => rowOf(at).idMarks),
    withData: false,
  }
  expect((await tables[0]!.find('t', query, signal)).found).toHaveLength(1)
  expect(await other.find('t', query, signal)).toEqual({ head: headAt(0), found: [] })
})

test('no request of an add or a refill reads the whole backlog, even without statistics', async () => {
  const url = urlOf(server, await newOwner(server))
  const table = tableAt(url)
  await table.create('t', path, headAt(0), signal)
  await sql(
    url,
    'ALTER TABLE conclave_tail.tail SET (autovacuum_enabled = false); ALTER TABLE conclave_tail.tail_marks SET (autovacuum_enabled = false)',
  )
  const fields = { group: 'a', keyMarks: [1] }
  const added = Array.from({ length: 10_000 }, (_, at) =>
    rowOf(at, { ...fields, dues: at % 2 === 0 ? [] : [9e12, 9e12] }),
  )
  await table.apply('t', stepTo(1), { ...noChanges, added }, signal)
  const [first, second] = [rowOf(0, fields), rowOf(2, fields)]
  await table.apply(
    't',
    stepTo(2),
    { added: [rowOf(20_000)], changed: [first], deleted: [second.name] },
    signal,
  )
  await table.find('t', { names: [first.name], idMarks: second.idMarks, withData: true }, signal)
  await table.measure('t', ['a'], 10, signal)
  await table.lineUp('t', 2_000, signal)
  await table.firstRows('t', await table.lines('t', '', 10, signal), 10, signal)
  await table.firstOfKeys('t', [1], [first.name], signal)
  for (const group of [undefined, 'a'])
    await table.page('t', { order: 'newest', group, nowMs: 0, limit: 10 }, signal)
  table.close()

  const statistics = `SELECT sum(n_tup_ins)::int AS added, count(*) FILTER (WHERE n_tup_del > 0)::int AS flushed,
      (sum(seq_tup_read) + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes))::int AS read FROM pg_stat_user_tables`
  const connections = `SELECT FROM pg_stat_activity WHERE application_name = 'conclave' AND datname = current_database()`
  await expect.poll(() => sql(url, connections)).toEqual([])
  const [found] = await sql(url, statistics)
  expect(found).toMatchObject({ added: 30_003, flushed: 2 })
  expect(found!['read']).toBeLessThan(200)
})

test('a role without the rights is told the statements that give them', async () => {
  const [owner, user] = [await newOwner(server), await newOwner(server)]
  const [url, table] = [urlOf(server, owner), tableAt(urlOf(server, user, owner))]
  const refusal = () => table.create('t', path, headAt(0), signal).then(() => 'none', String)
  expect(await table.head('t', signal)).toBeUndefined()
  const notCreated = await refusal()
  expect(notCreated).toContain('may not create')
  await sql(url, adviceIn(notCreated))
  expect(await refusal()).toBe('none')

  for (const obstacle of [
    `REVOKE UPDATE ON conclave_tail.tail FROM ${user}`,
    'ALTER TABLE conclave_tail.tail_marks ENABLE ROW LEVEL SECURITY',
  ]) {
    await sql(url, obstacle)
    await sql(url, adviceIn(await refusal()))
    expect(await refusal()).toBe('none')
  }
})

test('a dropped table has no head, and is created again', async () => {
  const url = urlOf(server, await newOwner(server))
  const table = tableAt(url)
  await table.create('t', path, headAt(0), signal)
  await sql(url, 'DROP SCHEMA conclave_tail CASCADE')
  await expect(table.head('t', signal)).rejects.toThrow('does not exist')
  expect(await table.head('t', signal)).toBeUndefined()
  await table.create('t', path, headAt(3), signal)
  expect(await table.head('t', signal)).toEqual(headAt(3))
})
