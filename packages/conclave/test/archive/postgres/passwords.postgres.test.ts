/** A password from a function or a file, which changes under a running service. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { listBackups } from 'conclave/backup'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres({ access: ['host all all 127.0.0.1/32 scram-sha-256'] })
afterAll(() => server.close())
const folder = await mkdtemp(joinPath(tmpdir(), 'conclave-'))
afterAll(() => rm(folder, { recursive: true, force: true }))
const secret = 'the secret of this test'
const bytes = Buffer.from('bytes')

async function changePassword(user: string, password: string): Promise<void> {
  await server.query(`ALTER ROLE ${user} PASSWORD '${password}'`)
  await server.query(
    `SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = '${user}'`,
  )
}

test.concurrent.each(['worker', 'inline'] as const)(
  'a replica with thread %s, and its client, follow the function databasePassword',
  async (thread) => {
    const user = await newOwner(server)
    const [port = 0] = await freePorts(1)
    const logins: unknown[] = []
    let password = 'hush'
    const options = {
      ensemble: `postgres://${user}:stale@127.0.0.1:${server.port}/${user}?conclave.address=127.0.0.1:${port}&conclave.port=${port}`,
      secret,
      databasePassword: (login: unknown) => {
        if (logins.push(login) === 1) throw new Error('the vault is starting')
        return Promise.resolve(password)
      },
    }
    await using app = await join({ ...options, dir: joinPath(folder, thread), thread }, '/shop')
    expect(await app.durable(() => app.counter('invoices').add())).toBe(1)

    await changePassword(user, (password = 'another'))

    expect(await app.durable(() => app.counter('invoices').add())).toBe(2)
    await using client = await join({ ...options, replica: false }, '/shop')
    expect(await client.durable(() => client.counter('invoices').add())).toBe(3)
    expect(logins[0]).toEqual({ host: '127.0.0.1', port: server.port, user })
  },
)

test('conclave.passwordFile is read for each connection, also by commands', async () => {
  const user = await newOwner(server)
  const file = joinPath(folder, 'password')
  onTestFinished(() => rm(file, { force: true }))
  const url = `${urlOf(server, user)}?conclave.passwordFile=${file}`
  await expect(listBackups(url)).rejects.toThrow(/passwordFile .* gives no password.*ENOENT/)
  await writeFile(file, 'hush\n')
  const place = objectStoreAt(url)
  await place.put('a', bytes)

  await writeFile(file, '')
  await changePassword(user, 'another')
  await expect.poll(() => place.put('a', bytes).catch(String)).toContain('the file is empty')

  await writeFile(file, 'anöther', 'latin1')
  await expect.poll(() => place.put('a', bytes).catch(String)).toContain('save it as UTF-8')

  await writeFile(file, '\ufeffanother\r\n', 'utf16le')
  await expect(place.put('a', bytes)).resolves.toBeUndefined()
  await expect(listBackups(url)).resolves.toBeDefined()
})
