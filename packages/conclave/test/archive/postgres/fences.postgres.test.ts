/** B12: the lock on the head's row that fences an append, and the backends that keep it for too long. */
import { Client } from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const pooler = await startPgBouncer(server)
afterAll(() => pooler.close())
const bytes = Buffer.from('bytes')
let tableCount = 0

async function newHead(address: string) {
  const table = `fences.table${(tableCount += 1)}`
  const url = `${address}?conclave.table=${table}`
  const place = objectStoreAt(url)
  return { url, table, place, version: (await place.swap('head', bytes, null))! }
}

/** Returns a connection whose transaction has run `statement`, and stays open. */
async function openTransaction(url: string, application: string, statement: string) {
  const client = new Client({ connectionString: url, application_name: application })
  client.on('error', () => undefined)
  await client.connect()
  onTestFinished(() => client.end())
  const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
  await client.query(`BEGIN; ${statement}`)
  return { client, pid: rows[0]!.pid }
}

describe.each([
  ['directly', server],
  ['through PgBouncer', pooler],
])('%s', (_, { address }) => {
  test('putFenced stores an object only while the head has the version, and may be repeated', async () => {
    const { place, version } = await newHead(address)

    expect(await place.putFenced!('a', bytes, version)).toBe(true)
    expect(await place.putFenced!('a', bytes, version)).toBe(true)
    const later = (await place.swap('head', bytes, version))!
    expect(await place.putFenced!('b', bytes, version)).toBe(false)
    await place.delete('head')
    expect(await place.putFenced!('c', bytes, later)).toBe(false)
    expect((await place.list('')).map(({ key }) => key)).toEqual(['a'])
  })

  test('putFenced notices after many uses that the table is a copy', async () => {
    const { place, table, version } = await newHead(address)
    for (let count = 0; count < 1_010; count += 1)
      expect(await place.putFenced!(`run${count}`, bytes, version)).toBe(true)
    await server.query(`CREATE TABLE fences.copy (LIKE ${table} INCLUDING ALL);
      INSERT INTO fences.copy TABLE ${table}; ALTER TABLE ${table} RENAME TO former_${tableCount};
      ALTER TABLE fences.copy RENAME TO table${tableCount}`)

    expect(await place.putFenced!('late', bytes, version)).toBe(false)
  })

  test('putFenced waits for a swap in flight, and then stores nothing', async () => {
    const { place, table, version } = await newHead(address)
    const swap = `UPDATE ${table} SET id = 'other' WHERE key = 'head'`
    const { client } = await openTransaction(server.address, 'claimant', swap)
    const putting = place.putFenced!('a', bytes, version)
    await expect.poll(() => server.query('SELECT FROM pg_locks WHERE NOT granted')).toHaveLength(1)
    await client.query('COMMIT')

    expect([await putting, await place.get('a')]).toEqual([false, null])
  })

  test('the listing after a swap has every object that putFenced has confirmed', async () => {
    const { url, place, version: first } = await newHead(address)
    const claimant = objectStoreAt(url)
    await claimant.get('head')
    for (let [round, version] = [0, first]; round < 50; round += 1) {
      const [key, seen] = [`runs/${round}`, version]
      const claim = async () => {
        version = (await claimant.swap('head', bytes, seen))!
        return claimant.listFrom!('runs/', key)
      }
      const [isConfirmed, listed] = await Promise.all([place.putFenced!(key, bytes, seen), claim()])

      expect(listed.some((one) => one.key === key)).toBe(isConfirmed)
    }
  })
})

test("a swap ends Conclave's backend that has locked the head for a hold, and only names another", async () => {
  const lockedBy = async (application: string) => {
    const user = await newOwner(server)
    const url = urlOf(server, user)
    const place = objectStoreAt(url)
    const version = await place.swap('head', bytes, null)
    const lock = "SELECT FROM conclave.objects WHERE key = 'head' FOR SHARE"
    const swap = () => place.swap('head', bytes, version).then(Boolean, String)
    return { user, swap, ...(await openTransaction(url, application, lock)) }
  }
  const [other, own] = [await lockedBy('psql'), await lockedBy('conclave')]

  expect(await own.swap()).toContain(`locked by the backend ${own.pid} `)
  await own.client.query('SELECT')
  await expect.poll(own.swap, { timeout: 30_000 }).toBe(true)
  await expect(own.client.query('SELECT')).rejects.toThrow()

  expect(await other.swap()).toMatch(`${other.pid} (user "${other.user}", application "psql")`)
  expect((await other.client.query('COMMIT')).command).toBe('COMMIT')
}, 60_000)
