/** The examples of docs/recipes/queues.md, and the README's second one. */
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test, vi } from 'vitest'

interface Mail {
  readonly to: string
  readonly subject: string
}

const mailAbout = (subject: string): Mail => ({ to: 'ada@example.com', subject })

function joinOne(group: TestEnsemble): Promise<App> {
  return join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
}

test('a lock runs its callback, and a worker gets the job that was added before it', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await joinOne(group)
  const done: unknown[] = []
  const send = (what: unknown, signal: AbortSignal): unknown => done.push(signal.aborted || what)
  const pay = send

  // Runs in one process at a time.
  await app.lock('invoice/7', ({ signal }) => pay('invoice/7', signal))

  // A queued job survives crashes and deploys, and is retried if it throws.
  const mails = app.queue<Mail>('mails')
  await mails.add({ to: 'ada@example.com', subject: 'Welcome' })
  mails.work(({ data, signal }) => send(data, signal))

  await group.until(() => done.length === 2)
  expect(done).toEqual(['invoice/7', mailAbout('Welcome')])
})

test('jobs start by priority, delay and key, and an id adds one job', async () => {
  await using group = await ensemble({ peers: 1 })
  const mails = (await joinOne(group)).queue<Mail>('mails')
  const [reminder, resetLink, receipt] = [
    mailAbout('remind'),
    mailAbout('reset'),
    mailAbout('paid'),
  ]
  const [digest, first, second] = [mailAbout('digest'), mailAbout('first'), mailAbout('second')]
  await mails.add(mailAbout('old digest'), { id: 'digest-ada' })

  await mails.add(reminder, { delayMs: 86_400_000 })
  await mails.add(reminder, { runAt: new Date('2030-05-01T09:00Z') }) // at once if that has passed
  await mails.add(resetLink, { priority: -1 }) // before those with the default of 0
  await mails.add(receipt, { id: 'receipt-7' }) // adds nothing while that job is there
  await mails.add(digest, { id: 'digest-ada', replace: true, delayMs: 60_000 }) // debounces
  await mails.addAll([first, second].map((data) => ({ data, key: 'ada' }))) // one at a time, in order

  expect(await mails.add(receipt, { id: 'receipt-7' })).toEqual({ id: 'receipt-7', isNew: false })
  const subjects: string[] = []
  mails.work(({ data }) => subjects.push(data.subject), { concurrency: 1 })
  await group.advance(61_000)
  expect(subjects).toEqual(['reset', 'paid', 'first', 'second', 'digest'])
  expect(await mails.counts()).toMatchObject({ waiting: 0, delayed: 2 })
})

test('a queue keeps its limits for a process that passes none', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await joinOne(group)

  const hooks = app.queue('webhooks', { maxRunning: 5, rate: { limit: 100, windowMs: 60_000 } })

  await hooks.addAll(Array.from({ length: 101 }, (_, data) => ({ data })))
  ;(await joinOne(group)).queue('webhooks').work(() => undefined)
  await group.advance(30_000)
  expect(await hooks.counts()).toMatchObject({ waiting: 1 })
})

test('run returns the result of a job', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await joinOne(group)
  const countOrders = (month: string): number => month.length

  const reports = app.queue<string, number>('reports')
  reports.work(async ({ data, progress }) => {
    progress('counting')
    return countOrders(data)
  })
  const count = await reports.run('2027-01', { timeoutMs: 30_000 })

  expect(count).toBe(7)
})

test('watch yields the states of a job, and last its result', async () => {
  await using group = await ensemble({ peers: 1 })
  const reports = (await joinOne(group)).queue<string, number>('reports')
  const [show, { signal }] = [vi.fn(), new AbortController()]
  reports.work(async ({ data, progress }) => {
    progress('counting')
    await group.clock.sleep(2_000)
    return data.length
  })

  const follow = async (): Promise<void> => {
    const { id } = await reports.add('2027-02', { keepMs: 60_000 })
    for await (const job of reports.watch(id, { signal })) show(job.state, job.progress, job.result)
  }
  await Promise.all([follow(), group.advance(3_000)])

  expect(show).toHaveBeenCalledWith('running', 'counting', undefined)
  expect(show.mock.lastCall?.toSpliced(1, 1)).toEqual(['done', 7])
})

test('the jobs of one error are retried, and old failures are cleared', async () => {
  await using group = await ensemble({ peers: 1 })
  const mails = (await joinOne(group)).queue<Mail>('mails')
  const console = { log: vi.fn() }
  const codes = ['EENVELOPE', 'ECONNREFUSED']
  mails.work(({ fatal }) => {
    const code = codes.shift()
    if (code !== undefined) throw fatal(Object.assign(new Error(code), { code }))
  })
  await mails.addAll(['Hello', 'Welcome'].map((subject) => ({ data: mailAbout(subject) })))
  await group.advance(1_000)

  for (const { id, error, failed, retrying } of await mails.errors()) {
    console.log(`${failed} have failed, and ${retrying} wait for a retry: ${error.message}`)
    if (error.code === 'ECONNREFUSED') await mails.retryAll({ error: id })
  }

  await group.advance(8 * 86_400_000)
  const { jobs, next } = await mails.list({ order: 'newest', limit: 20 }) // pass next as after
  await mails.clear({ state: 'failed', olderThanMs: 7 * 86_400_000 })

  expect(console.log).toHaveBeenCalledTimes(2)
  expect([jobs.map(({ error }) => error?.code), next]).toEqual([['EENVELOPE'], undefined])
  expect(await mails.counts()).toMatchObject({ failed: 0, waiting: 0 })
})

test("a job gets the attempts of its queue's retry", async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await joinOne(group)

  const hooks = app.queue('webhooks', { retry: { attempts: 5, backoffMs: 10_000 } })

  hooks.work(() => Promise.reject(new Error('the receiver is down')))
  const { id } = await hooks.add('paid')
  await group.advance(200_000)
  expect(await hooks.get(id)).toMatchObject({ state: 'failed', attempts: 5 })
})

test('onFailed gets the job that has failed, and keep has the job that is done', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await joinOne(group)
  const mails = app.queue<Mail>('mails')
  const flagged: string[][] = []
  const send = ({ to }: Mail, signal: AbortSignal): unknown =>
    signal.aborted || Promise.reject(new Error(`no ${to}`))
  const flagAddress = (...given: string[]): unknown => flagged.push(given)

  mails.work(({ data, signal }) => send(data, signal), {
    onFailed: ({ data }, error) => flagAddress(data.to, error.message),
  })

  const invoices = app.queue('invoices', { keep: { ms: 86_400_000, count: 5_000 } })

  invoices.work(() => 'paid')
  await mails.add(mailAbout('Welcome'), { retry: { attempts: 1 } })
  const { id } = await invoices.add(7)
  await group.advance(100)
  expect(flagged).toEqual([['ada@example.com', 'no ada@example.com']])
  expect(await invoices.get(id)).toMatchObject({ state: 'done', result: 'paid' })
})
