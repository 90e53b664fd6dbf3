/** `jobs`, with a service that schedules them. */
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'
import { folderWith } from './temporary-folder.ts'

const shared = sharedPeer()
const yearly = '0 3 1 1 *'

async function service(path: string): ReturnType<typeof join> {
  const { to } = shared()
  const servers = to.includes('://') ? to : `zk://${to}`
  const app = await join(servers, path, { id: 'worker-a', onError: () => undefined })
  onTestFinished(() => app.close())
  return app
}

const jobs = (...words: string[]): ReturnType<typeof run> =>
  run(['jobs', ...words, '--to', shared().to])

test('jobs runs a job, lists it first when it has failed, shows its history, and pauses it', async () => {
  const app = await service('/shop')
  const fail = (): Promise<never> => Promise.reject(new Error('no\u001b paper'))
  await app.schedule('backup', yearly, () => undefined).resume()
  const job = app.schedule('invoices', yearly, fail, { retry: { attempts: 2, backoffMs: 0 } })
  await job.resume()

  expect((await jobs('run', 'invoices')).out).toBe('requested /shop/jobs/invoices\n')
  const last = { state: 'failed', attempt: 2 }
  await vi.waitFor(async () => expect(await job.lastRun()).toMatchObject(last), 60_000)
  expect((await jobs('/shop')).out.split('\n').slice(1)).toEqual([
    expect.stringMatching(/^\S+invoices +failed +failed 2\/2 +worker-a .*Error: no\\x1b paper$/),
    expect.stringMatching(/^\S+backup +ok +idle /),
    '',
  ])
  expect((await jobs('history', 'invoices')).out).toMatch(/request +2 +failed.*\n.*request +1 /)
  const [line = ''] = (await jobs('history', '/shop/jobs/invoices', '--json')).out.split('\n')
  expect(JSON.parse(line)).toMatchObject({ ...last, error: { message: 'no\u001b paper' } })

  await jobs('pause', 'invoices')
  const listed = await jobs('/shop/jobs/invoices', '--json')
  expect(JSON.parse(listed.out)).toMatchObject({ name: 'invoices', condition: 'paused' })
  await jobs('resume', 'invoices')
  expect(await job.nextRun({ read: 'linearizable' })).toBeInstanceOf(Date)
})

test('jobs refuses an unknown verb, an unknown or ambiguous name, and a record of once', async () => {
  const [a, b] = [await service('/a'), await service('/b')]
  for (const app of [a, b]) await app.schedule('report', yearly, () => undefined).resume()
  await a.once('migration', () => 1)

  for (const [words, message] of [
    [['pauze', 'report'], 'pause'],
    [['run'], 'write jobs /PATH, or jobs run|pause|resume|remove|history'],
    [['run', 'reprot'], 'there is no job reprot'],
    [['run', 'report'], 'pass its path: /a/jobs/report, /b/jobs/report'],
    [['pause', '/a/once/migration'], 'there is no job /a/once/migration'],
  ] as const) {
    const { code, notes } = await jobs(...words)
    expect([code, notes]).toEqual([2, expect.stringContaining(message)])
  }
})

test('jobs counts stored schedules, and lists them', async () => {
  const reports = (await service('/saas')).schedules('tenant-report')
  await reports.set('acme', '0 6 * * 1', { timeZone: 'Asia/Tokyo', data: { tier: 'pro' } })

  expect((await jobs('/saas')).out).toMatch(
    /^\/saas\/schedules\/tenant-report +1 +0 +0 +0 +\S+ +ok$/m,
  )
  expect((await jobs('plans', 'tenant-report')).out).toMatch(
    /^acme +0 6 \* \* 1 Asia\/Tokyo +idle/m,
  )
  const { out } = await jobs('plans', '/saas/schedules/tenant-report', '--json')
  expect(JSON.parse(out)).toMatchObject({ key: 'acme', data: { tier: 'pro' } })
})

test('jobs remove deletes a retired job by its name, and refuses one that is running', async () => {
  const app = await service('/retiring')
  let finish: (() => void) | undefined
  const job = app.schedule('old/report', yearly, () => new Promise<void>((done) => (finish = done)))
  await job.runNow()
  await vi.waitFor(() => expect(finish).toBeDefined(), 60_000)
  expect(await jobs('remove', 'old/report')).toMatchObject({
    code: 1,
    notes: expect.stringContaining('worker-a is running') as unknown,
  })
  finish?.()
  await job.stop()

  expect((await jobs('remove', 'old/report')).out).toBe('removed /retiring/jobs/old%2Freport\n')
  expect((await jobs('/retiring')).out).toBe('there are no jobs\n')
})

test('jobs and locks say that they leave out a protected service, and show it with credentials', async () => {
  await shared().session.create('/protected')
  const app = await join(`zk://${shared().to}`, '/protected/shop', {
    auth: [{ scheme: 'digest', proof: 'shop:a password' }],
    acl: [{ scheme: 'auth', id: '', permissions: 'all' }],
  })
  onTestFinished(() => app.close())
  await app.schedule('secret', yearly, () => undefined).resume()
  const authFile = `${await folderWith({ auth: 'shop:a password' })}/auth`

  for (const command of ['jobs', 'locks']) {
    const words = [command, '/protected', '--to', shared().to]
    const { out, notes } = await run(words)
    expect(out).toContain('in the znodes that could be read')
    expect(notes).toMatch(/^left out 1 of the children of \/protected: .*--auth-file/)
    expect(await run([...words, '--auth-file', authFile])).toMatchObject({
      out: expect.stringContaining('/protected/shop/jobs/secret') as unknown,
      notes: '',
    })
  }
})

test('jobs works beside more data than a scan can hold, and a list of children above 1 MiB', async () => {
  const app = await service('/large')
  const { session } = shared()
  await app.schedule('beside', yearly, () => undefined).resume()
  await app.schedules('plans').set('one', yearly)
  await session.create('/large/hidden', '', {
    acl: [{ scheme: 'world', id: 'anyone', permissions: 'wd' }],
  })
  await session.create('/large/data')
  for (let count = 0; count < 36; count += 1) {
    const txn = session.txn().create(`/large/data/${count}`, 'x'.repeat(950_000))
    for (let at = 0; at < 50; at += 1) txn.create(`/large/data/${count}-${at}-${'x'.repeat(700)}`)
    await txn.commit()
  }

  const { out, notes } = await jobs('/large')
  expect(out).toMatch(/^\/large\/jobs\/beside +ok.*^\/large\/schedules\/plans +1 +0 /ms)
  expect(notes).toContain('left out 1 of the children of /large')
  expect((await jobs('pause', 'beside')).code).toBe(0)
})

test('jobs shows stored schedules that were skipped, that nobody runs, or that cannot be read', async () => {
  const app = await service('/lost')
  const yesterday = new Date(Date.now() - 86_400_000)
  const late = app.schedules('late', () => undefined, { missed: 'skip' })
  await late.set('order', yesterday)
  await app.schedules('orphans').set('order', yesterday)
  await app.schedules('well').set('order', yearly)
  await shared().session.create('/lost/schedules/broken/plans/0/order', '?', { parents: true })
  await vi.waitFor(async () => expect((await late.get('order'))?.skippedAt).toBeDefined(), 60_000)

  const lines = (await jobs('/lost', '--json')).out.trim().split('\n')
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { name: 'broken', condition: 'failed', failed: [{ key: 'order' }] },
    { name: 'late', condition: 'overdue', skipped: ['order'] },
    { name: 'orphans', condition: 'overdue', skippedCount: 0, nextMs: yesterday.getTime() },
    { name: 'well', condition: 'ok' },
  ])
  expect((await jobs('plans', 'late')).out).toContain('skipped its run of')
  expect((await jobs('history', 'late', '--key', 'order')).out).toMatch(/ - +skipped +- /)
})

test('jobs runs, pauses and removes one stored schedule', async () => {
  const plans = (await service('/keyed')).schedules('tenants', () => undefined)
  await plans.set('acme/eu', yearly)
  const ofPlan = (verb: string): ReturnType<typeof run> => jobs(verb, 'tenants', '--key', 'acme/eu')

  expect((await jobs('pause', 'tenants')).notes).toContain('name one with --key')
  await ofPlan('run')
  await vi.waitFor(
    async () => expect((await ofPlan('history')).out).toMatch(/request +1 +done/),
    60_000,
  )
  await ofPlan('pause')
  expect((await jobs('plans', 'tenants')).out).toMatch(/^acme\/eu .* paused/m)
  expect((await ofPlan('remove')).code).toBe(0)
  await plans.set('other', yearly)
  expect(await ofPlan('resume')).toMatchObject({
    code: 2,
    notes: expect.stringContaining('no schedule acme/eu') as unknown,
  })
})

test('unlock takes a lock from its holder by name, and the next in line gets it', async () => {
  const app = await service('/hung')
  const held = await app.acquire('room/7')
  const next = app.lock('room/7', () => 'next')
  const unlock = (name: string): ReturnType<typeof run> =>
    run(['unlock', name, '--to', shared().to])

  await app.semaphore('pool', 2, async () => {
    expect((await unlock('pool')).notes).toContain('is a semaphore, not a lock')
  })
  expect((await unlock('room/8')).notes).toContain('there is no held lock room/8')
  expect((await unlock('room/7')).out).toBe('took /hung/locks/room%2F7 from worker-a\n')
  expect(await next).toBe('next')
  await vi.waitFor(() => expect(held.signal.aborted).toBe(true), 60_000)
  await held.release()
})
