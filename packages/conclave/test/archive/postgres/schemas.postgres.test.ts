/** Deployments whose URLs differ only in the schema of their own tables. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { newOwner, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())

test('a replica, a client or a process in the same folder with another schema stays out', async () => {
  const folder = await mkdtemp(joinPath(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const [url, secret] = [urlOf(server, await newOwner(server)), randomBytes(32).toString('hex')]
  const replica = async (schema: string, dir: string, timeoutMs?: number) => {
    const [port = 0] = await freePorts(1)
    const ensemble = `${url}?schema=${schema}&conclave.address=127.0.0.1:${port}&conclave.port=${port}`
    return join({ dir: joinPath(folder, dir), ensemble, secret }, '/shop', { timeoutMs })
  }
  const client = (schema: string, timeoutMs?: number) =>
    join({ ensemble: `${url}?schema=${schema}`, secret, replica: false, timeoutMs }, '/shop')
  await using first = await replica('one', 'first')
  await using same = await client('one')
  const difference = 'the schema "one", while this URL has "two"'

  await Promise.all([
    expect(client('two', 5_000)).rejects.toThrow(difference),
    expect(replica('two', 'second', 5_000)).rejects.toThrow(difference),
    expect(replica('two', 'first')).rejects.toThrow('the schemas differ'),
  ])
  expect([await first.counter('orders').add(), await same.counter('orders').add()]).toEqual([1, 2])
})
