/** Which rows of the outbox are sealed, and which service can open them. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { MemoryOutbox, type QueuedRow } from '../../../../test/support/postgres/memory-outbox.ts'
import { findForeignRows } from '../../src/queue/outbox/foreign-rows.ts'
import { collect, commit, never, processOn } from './outbox-helpers.ts'

const hourMs = 3_600_000
const { signal } = new AbortController()

const textOf = ({ options, data }: QueuedRow): string => Buffer.concat([options, data]).toString()

/** Returns the row that a process inserts now, and keeps it from moving. */
async function rowFrom(process: Awaited<ReturnType<typeof processOn>>, table: MemoryOutbox) {
  await commit(table, process.queue, 'a secret', { key: 'a key' })
  const row = table.rows.at(-1)!
  table.rows = table.rows.slice(0, -1)
  return row
}

async function oldMemberOf(group: TestEnsemble) {
  const session = await group.peer(1).session()
  await session.create('/shop/members/old', '{"protocol":12}', { mode: 'ephemeral', parents: true })
  return session
}

describe('a sealed row', () => {
  test('shows neither the data nor the options, and is refused once changed', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const process = await processOn(group, table)
    const seen = collect(process.queue)
    const row = await rowFrom(process, table)
    expect(textOf(row)).not.toMatch(/a secret|a key/)

    const changed = row.data.with(-1, row.data.at(-1)! ^ 1)
    table.rows = [{ ...row, token: 'changed', data: changed }, row]
    await group.advance(5_000)
    expect(seen).toEqual(['a secret'])
    expect(process.errors).toEqual([expect.stringContaining('the row with the token changed')])
  })

  test('of another service never runs, holds up no job, and is reported', async () => {
    await using group = await ensemble({ peers: 1 })
    const [original, table] = [new MemoryOutbox(), new MemoryOutbox(1)]
    const foreign = await rowFrom(await processOn(group, original, { path: '/other' }), original)
    const { app, queue, errors, problems } = await processOn(group, table)
    const seen = collect(queue)
    table.rows = [foreign]
    await commit(table, queue, 'own')
    await group.advance(5_000)
    expect([seen, await queue.get(foreign.id)]).toEqual([['own'], undefined])
    expect(problems()).toEqual(['outbox rows of another service'])
    expect(errors).toEqual([expect.stringMatching(/has 1 job .* `conclave outbox \/shop`/)])

    const direct = await table.connect(async (_, run) => run()).open()
    const wanted = { appPath: '/shop', fingerprints: ['shop'], limit: 10 }
    expect(await findForeignRows(await app.session(), direct, wanted, signal)).toEqual([foreign])
    await direct.delete([foreign.token], signal)
    await group.advance(31_000)
    expect(problems()).toEqual([])
  })

  test.each([
    ['in a copy', 'the copy', []],
    ['in place', 'first run', ['a secret', 'a secret']],
  ])('runs after an adoption only if it was inserted there: %s', async (_, origin, expected) => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const original = await processOn(group, table)
    const [dumped, later] = [await rowFrom(original, table), await rowFrom(original, table)]
    await original.app.close()
    ;[table.origin, table.rows] = [origin, [dumped]]
    const adopter = await processOn(group, table, { secrets: ['staging'] })
    const seen = collect(adopter.queue)
    await group.advance(5_000)
    await adopter.app.close()

    table.rows = [...table.rows, later]
    const { queue } = await processOn(group, table, { secrets: ['staging'] })
    queue.work(({ data }) => void seen.push(data))
    await commit(table, queue, 'own')
    await group.advance(5_000)
    expect(seen.sort()).toEqual([...expected, 'own'])
  })

  test('is foreign to a command after an adoption, before any process has used a queue', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const original = await processOn(group, table)
    const row = await rowFrom(original, table)
    await original.app.close()
    ;[table.origin, table.rows] = ['the copy', [row]]
    const [session, direct] = [
      await group.peer(1).session(),
      await table.connect(async (_, run) => run()).open(),
    ]
    const foreignTo = (secret: string) =>
      findForeignRows(
        session,
        direct,
        { appPath: '/shop', fingerprints: [secret], limit: 9 },
        signal,
      )
    expect([await foreignTo('staging'), await foreignTo('shop')]).toEqual([[row], []])
  })

  test('runs after a rotation of the secret and a restart of the database', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const first = await processOn(group, table, { secrets: ['old'] })
    const row = await rowFrom(first, table)
    await first.app.close()
    const second = await processOn(group, table, { secrets: ['old', 'new'] })
    await group.advance(1_000)
    await second.app.close()
    ;[table.origin, table.rows] = ['second run', [row]]
    const seen = collect((await processOn(group, table, { secrets: ['new'] })).queue)
    await group.advance(2_000)
    expect(seen).toEqual(['a secret'])
  })

  test('runs although the znodes have gone back in time, if a process remembers the key', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const process = await processOn(group, table)
    const seen = collect(process.queue)
    const row = await rowFrom(process, table)
    await (await process.app.session()).delete('/shop/outbox', { recursive: true })
    table.rows = [row]
    await group.advance(5_000)
    expect(seen).toEqual(['a secret'])
  })
})

describe('sealing', () => {
  test('begins an hour after the last process of 0.13.0, and ends when one returns', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const old = await oldMemberOf(group)
    const process = await processOn(group, table)
    const isSealing = async () => !textOf(await rowFrom(process, table)).includes('"format":1')
    expect(await isSealing()).toBe(false)
    await old.close()
    await group.advance(hourMs - 60_000)
    expect(await isSealing()).toBe(false)
    await group.advance(150_000)
    expect(await isSealing()).toBe(true)

    await oldMemberOf(group)
    await group.advance(35_000)
    expect(await isSealing()).toBe(false)
  })

  test('begins with the first use of tx, although processes have come and gone', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    await (await processOn(group, table)).app.close()
    const row = await rowFrom(await processOn(group, table), table)
    expect(textOf(row)).toMatch(/^@/)
  })

  test('waits in an outbox of 0.13.0, whose rows still move', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const old = await oldMemberOf(group)
    await old.create('/shop/outbox/moved', undefined, { parents: true })
    await old.set('/shop/outbox', table.origin)
    await old.close()
    const process = await processOn(group, table)
    const seen = collect(process.queue)
    await group.advance(5_000)
    process.before.survey = never
    await commit(table, process.queue, 'plain', { id: 'x' })
    expect(textOf(table.rows[0]!)).toContain('plain')
    await process.queue.get('x')
    await group.advance(100)
    expect(seen).toEqual(['plain'])
  })
})
