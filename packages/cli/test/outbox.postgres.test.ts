/** `conclave outbox`, on a service whose table has a row of another one. */
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { connectTo, startPostgres } from '../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const server = await startPostgres()
afterAll(() => server.close())
const [ensemble, secret] = [server.address, 'the secret of this test']

test('outbox lists and deletes only the rows of another service', async () => {
  const [dir, [port = 0]] = [await folderWith({}), await freePorts(1)]
  const options = { ensemble, secret, dir, listen: { host: '127.0.0.1', port } }
  await using app = await join(options, '/shop', {
    closeOnSignals: false,
    onError: () => undefined,
  })
  const tx = await connectTo(ensemble)
  onTestFinished(() => tx.end())
  await tx.query('BEGIN')
  const jobs = ['own', 'foreign\nid'].map((id) => ({ id, data: 1 }))
  await app.queue('mails').addAll(jobs, { tx })
  // The service's own row stays too, because it is damaged.
  await tx.query("UPDATE conclave.outbox SET data = ''")
  await tx.query("UPDATE conclave.outbox SET options = '@other/1-2;' WHERE id <> 'own'; COMMIT")
  vi.stubEnv('SECRET', secret)
  onTestFinished(() => void vi.unstubAllEnvs())
  const outbox = (...args: string[]) => run(['outbox', ...args, '--to', ensemble])

  expect((await outbox('/shop', '--json')).out).toBe('{"queue":"mails","id":"foreign\\nid"}\n')
  expect((await outbox('/shop')).out.trimEnd().split('\n')).toHaveLength(2)
  expect((await outbox('/shpo', '--delete')).notes).toContain('no app has joined /shpo')
  expect((await outbox('/shop', '--delete')).out).toBe('deleted 1\n')
  expect((await outbox('/shop')).notes).toContain('no jobs of another service')
  expect(await server.query("SELECT encode(id, 'escape') AS id FROM conclave.outbox")).toEqual([
    { id: 'own' },
  ])
})
