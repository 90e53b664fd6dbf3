/** Deployments whose URLs differ only in the schema of their own tables. */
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

test('a replica or a client with another schema still joins, and warns once', async () => {
  const folder = await mkdtemp(joinPath(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const schemas: unknown[] = []
  const note = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === 'CONCLAVE_PREFIX_SHARED') schemas.push(/the schema "(\w+)"/.exec(message)?.[1])
  }
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const [url, secret] = [urlOf(server, await newOwner(server)), 'the secret of this test']
  const replica = async (schema: string) => {
    const [port = 0] = await freePorts(1)
    const ensemble = `${url}?schema=${schema}&conclave.address=127.0.0.1:${port}&conclave.port=${port}`
    return join({ dir: joinPath(folder, String(port)), ensemble, secret }, '/shop')
  }
  const client = (schema: string) =>
    join({ ensemble: `${url}?schema=${schema}`, secret, replica: false }, '/shop')

  await using first = await replica('one')
  await using same = await client('one')
  await using otherClient = await client('two')
  await using otherReplica = await replica('three')
  const numbers: number[] = []
  for (const app of [first, same, otherClient, otherReplica])
    numbers.push(await app.counter('invoices').add())

  expect(numbers).toEqual([1, 2, 3, 4])
  await expect.poll(() => schemas).toEqual(['two', 'three'])
})
