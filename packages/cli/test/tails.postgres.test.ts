/** What the commands for backups do about the jobs in the tail of a queue. The tests share one service, and run in their order. */
import { existsSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { inspect } from 'node:util'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { connectTo, startPostgres } from '../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const server = await startPostgres()
afterAll(() => server.close())
const [ensemble, secret] = [server.address, 'the secret of this test']
const refusal = /\(\d+ of \/shop\/queues\/mails\).*--without-tails/

/** Starts a replica on an empty directory. */
async function start() {
  const [dir, [port = 0]] = [await folderWith({}), await freePorts(1)]
  const errors: string[] = []
  const app = await join({ ensemble, secret, dir, listen: { host: '127.0.0.1', port } }, '/shop', {
    closeOnSignals: false,
    onError: (error) => void errors.push(String(error)),
  })
  onTestFinished(() => app.close())
  const mails = app.queue('mails', { maxBytes: 20_000 })
  /** Most of these jobs go into the table. */
  const commit = async (length: number): Promise<void> => {
    const { waiting } = await mails.counts()
    const tx = await connectTo(ensemble)
    await tx.query('BEGIN')
    await mails.addAll(
      Array.from({ length }, () => ({ data: 'x'.repeat(1_000) })),
      { tx },
    )
    await tx.query('COMMIT').finally(() => tx.end())
    await expect.poll(() => mails.counts()).toMatchObject({ waiting: waiting + length })
  }
  return { app, dir, mails, errors, commit }
}

async function expectRefusalWithoutFlag(...args: string[]): Promise<string> {
  const refused = await run(args)
  expect([refused.code, refused.notes]).toEqual([1, expect.stringMatching(refusal)])
  return outputOf(...args, '--without-tails')
}

async function outputOf(...args: string[]): Promise<string> {
  const { code, out, notes } = await run(args)
  expect(code, notes).toBe(0)
  return out
}

const unusedTails = async (...flags: string[]): Promise<unknown> =>
  JSON.parse(await outputOf('backups', 'prune', ensemble, '--json', ...flags))

test('no copy of the data leaves out a tail unless it is told to, and a loss is reported', async () => {
  vi.stubEnv('SECRET', secret)
  onTestFinished(() => void vi.unstubAllEnvs())
  const folder = await folderWith({})
  const file = joinPath(folder, 'monday.backup')
  const first = await start()
  await first.commit(500)

  await expectRefusalWithoutFlag('dump', '/shop', '--to', ensemble)
  expect(await outputOf('dump', '/shop/outbox', '--to', ensemble)).toContain('/shop/outbox/keys')
  for (const target of [file, '-'])
    expect((await run(['backup', target, '--dir', first.dir])).notes).toMatch(refusal)
  expect(existsSync(file)).toBe(false)
  await outputOf('backup', file, '--dir', first.dir, '--without-tails')
  expect(await expectRefusalWithoutFlag('backups', 'export', ensemble, file)).toMatch(
    /lacks +\d+ jobs in the tail of \/shop\/queues\/mails/,
  )
  await expectRefusalWithoutFlag('restore', file, '--dir', joinPath(folder, 'drill'))
  const elsewhere = `${ensemble}?conclave.prefix=other`
  expect((await run(['backups', 'move', ensemble, elsewhere])).notes).toMatch(refusal)
  await expectRefusalWithoutFlag('backups', 'restore', elsewhere, file, '--force')
  expect(await unusedTails('--force')).toEqual({ tails: [], deleted: true })

  const before = new Date().toISOString()
  const worker = first.mails.work(() => undefined, { concurrency: 1 })
  await expect.poll(async () => (await first.mails.counts()).waiting).toBeLessThan(400)
  await worker.stop()
  await first.app.close()
  await expectRefusalWithoutFlag('backups', 'rewind', ensemble, before)

  const second = await start()
  second.mails.work(() => undefined)
  const loss = /jobs of \/shop\/queues\/mails were waiting in the database/
  await expect.poll(() => second.errors.join()).toMatch(loss)
  await expect.poll(() => second.mails.counts()).toMatchObject({ waiting: 0, running: 0 })
})

test('a reset leaves a tail to a rewind that undoes it, or to prune', async () => {
  const first = await start()
  await first.commit(500)
  await first.app.close()
  const before = new Date().toISOString()
  await outputOf('backups', 'reset', ensemble, '--force')
  const tails = [{ queue: '/shop/queues/mails', jobCount: expect.any(Number) as number }]
  expect(await unusedTails()).toEqual({ tails, deleted: false })

  await outputOf('backups', 'rewind', ensemble, before)
  const second = await start()
  expect([await second.mails.counts(), second.errors]).toMatchObject([{ waiting: 500 }, []])
  await second.app.close()

  await outputOf('backups', 'reset', ensemble, '--force')
  expect(await unusedTails('--force')).toEqual({ tails, deleted: true })
  const rows =
    'SELECT key FROM conclave_tail.tail UNION ALL SELECT key FROM conclave_tail.tail_marks'
  expect(await server.query(rows)).toEqual([])
})

test('doctor names the rights that a tail needs, and those suffice', async () => {
  await server.query(`CREATE ROLE ada LOGIN; GRANT USAGE ON SCHEMA conclave TO ada;
    GRANT ALL ON conclave.objects TO ada`)
  const url = ensemble.replace('postgres@', 'ada@')
  const advice = async (): Promise<string | undefined> =>
    /obstacles to tails.*?`(.*?)`/s.exec((await run(['doctor', '--ensemble', url])).out)?.[1]
  for (const change of ['SELECT 1', 'DROP SCHEMA conclave_tail CASCADE']) {
    await server.query(change)
    await server.query((await advice())!)
    expect(await advice()).toBeUndefined()
  }
})

test('no tail begins at a URL from which the service is moving', async () => {
  const { app, mails } = await start()
  await outputOf('backups', 'move', ensemble, `${ensemble}?conclave.prefix=next`)
  const jobs = Array.from({ length: 50 }, () => ({ data: 'x'.repeat(1_000) }))
  const tx = await connectTo(ensemble)
  await tx.query('BEGIN')
  await mails.addAll(jobs, { tx })
  await tx.query('COMMIT').finally(() => tx.end())

  const problems = (): string => inspect(app.health().works, { depth: 4 })
  await expect.poll(problems).toMatch(/the service is moving to postgres:.*finish the rollout/)
  expect(await server.query("SELECT FROM pg_tables WHERE tablename = 'tail_heads'")).toEqual([])
})
