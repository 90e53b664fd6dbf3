/** `queues`, on the queues of a service. */
import { join, type App, type Queue } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const secret = 'the-reset-token'

function queues(...args: string[]): ReturnType<typeof run> {
  return run(['queues', ...args, '--to', shared().to])
}

async function service(path: string): Promise<App> {
  const { to } = shared()
  const app = await join(to.includes('://') ? to : `zk://${to}`, path, { onError: () => undefined })
  onTestFinished(() => app.close())
  return app
}

/** Adds a job that has failed with this message, and leaves the queue without a worker. */
async function addFailed(queue: Queue, id: string, message: string): Promise<void> {
  await queue.add({ secret }, { id })
  const worker = queue.work(({ fatal }) => Promise.reject(fatal(new Error(message))))
  await vi.waitFor(async () => expect((await queue.get(id))?.state).toBe('failed'), 60_000)
  await worker.stop()
}

test('queues counts the jobs, and lists a queue in trouble first', async () => {
  const app = await service('/counted')
  await expect.poll(async () => (await queues('/counted')).notes).toContain('no queues')
  await app.queue('a-calm').add(1, { delayMs: 3_600_000 })
  const mails = app.queue('mails')
  await addFailed(mails, 'first', 'no such mailbox')
  await mails.addAll([{ data: 1 }, { data: 2 }])

  expect(
    (await queues('/counted')).out.split('\n').map((line) => line.trim().split(/ {2,}/)),
  ).toEqual([
    [
      'QUEUE',
      'CONDITION',
      'WAITING',
      'OLDEST',
      'DELAYED',
      'RETRYING',
      'RUNNING',
      'FAILED',
      'WORKERS',
      'USED',
    ],
    [
      '/counted/queues/mails',
      'failed',
      '2',
      expect.stringMatching(/^\d+ s$/),
      '0',
      '0',
      '0',
      '1',
      '0',
      '0 %',
    ],
    ['/counted/queues/a-calm', 'ok', '0', '-', '1', '0', '0', '0', '0', '0 %'],
    [''],
  ])
  expect(JSON.parse((await queues('/counted/queues/mails', '--json')).out)).toMatchObject({
    ...{ name: 'mails', group: '/counted', condition: 'failed' },
    ...{ waiting: 2, failed: 1, isPaused: false, maxBytes: 64 * 2 ** 20 },
  })
})

test('list shows errors as plain text on one line, and only get shows data', async () => {
  const queue = (await service('/listed')).queue('resets')
  await addFailed(queue, 'user\u001b[2J7', 'line one\nline \u001b[31mtwo')
  await queue.add({ secret }, { id: 'next', group: 'acme' })

  const failed = await queues('list', 'resets', '--state', 'failed')
  expect(failed.out.trimEnd().split('\n')).toHaveLength(2)
  expect(failed.out).toMatch(/failed +1 .*line one.*two/)
  expect(failed.out).not.toContain('\u001b')
  for (const format of [[], ['--json']]) {
    const { out } = await queues('list', 'resets', ...format)
    expect(out).toMatch(/next.*acme/)
    expect(out).not.toContain(secret)
  }
  expect(JSON.parse((await queues('get', 'resets', 'next')).out)).toMatchObject({
    state: 'waiting',
    data: { secret },
  })
})

test('list shows the step of a job as plain text, and retry does not skip its wait', async () => {
  const queue = (await service('/stepping')).queue('payments')
  queue.work(async ({ step, waitFor }) => {
    await step('charge', () => secret)
    await waitFor('paid\u001b[2J', { timeoutMs: 3_600_000 })
  })
  await queue.add(1, { id: 'order' })
  await vi.waitFor(async () => expect((await queue.counts()).awaitingSignal).toBe(1), 60_000)

  const [list, retry] = [
    await queues('list', 'payments'),
    await queues('retry', 'payments', 'order'),
  ]
  expect(list.out).toMatch(/order +delayed .* waitFor paid/)
  expect([retry.code, retry.notes]).toEqual([
    1,
    expect.stringContaining('waits for the signal paid'),
  ])
  expect(list.out + retry.notes).not.toContain('\u001b')
  expect((await queues('get', 'payments', 'order')).out).not.toContain(secret)
})

test('list has each job once, across its pages', async () => {
  const queue = (await service('/paged')).queue('many')
  const added = await queue.addAll(Array.from({ length: 2_100 }, (_, data) => ({ data })))

  const lines = (await queues('list', 'many', '--json')).out.trimEnd().split('\n')

  const ids = lines.map((line) => (JSON.parse(line) as { id: string }).id)
  expect(ids.sort()).toEqual(added.map(({ id }) => id).sort())
})

test('an operator retries and removes jobs, and pauses and resumes their queue', async () => {
  const queue = (await service('/operated')).queue('orders', { maxBytes: 1_000_000 })
  await addFailed(queue, 'again', 'out of stock')
  await addFailed(queue, 'never', 'out of stock')

  expect((await queues('pause', 'orders')).out).toBe('paused /operated/queues/orders\n')
  expect((await queues('retry', 'orders', 'again')).out).toBe('retried again\n')
  expect((await queues('remove', 'orders', 'never')).out).toBe('removed never\n')
  expect(await queue.counts()).toMatchObject({
    isPaused: true,
    waiting: 1,
    failed: 0,
    maxBytes: 1_000_000,
  })
  const ran: string[] = []
  queue.work(({ id }) => void ran.push(id))
  expect((await queues('resume', 'orders')).out).toBe('resumed /operated/queues/orders\n')

  await vi.waitFor(() => expect(ran).toEqual(['again']), 60_000)
})

test('an operator retries all failed jobs once, although they fail again, and then clears them', async () => {
  const queue = (await service('/bulk')).queue('bounces')
  const failedCount = async () => (await queue.counts()).failed
  let runCount = 0
  await queue.add('later', { delayMs: 3_600_000 })
  await queue.addAll(Array.from({ length: 1_100 }, (_, data) => ({ data })))
  queue.work(({ fatal }) => fatal(new Error(`bounce ${(runCount += 1)}`)))
  await vi.waitFor(async () => expect(await failedCount()).toBe(1_100), 60_000)

  expect((await queues('retry-all', 'bounces')).out).toBe('retried 1100 jobs\n')
  await vi.waitFor(async () => expect(await failedCount()).toBe(1_100), 60_000)
  expect(runCount).toBe(2_200)

  const cleared = await queues('clear', 'bounces', '--state', 'failed', '--json')
  expect(JSON.parse(cleared.out)).toMatchObject({ result: 'removed', count: 1_100 })
  expect(await queue.counts()).toMatchObject({ failed: 0, delayed: 1 })
})

test('an operator counts the errors, and lists, retries and clears the jobs of one', async () => {
  const queue = (await service('/grouped')).queue('letters')
  await addFailed(queue, 'a', 'no mailbox ada@example.com')
  await addFailed(queue, 'b', 'the provider is down')
  await addFailed(queue, 'c', 'no mailbox bob@example.com')

  const [, first = '', second = ''] = (await queues('errors', 'letters')).out.split('\n')
  expect(first).toMatch(/^\w{12} +2 +0 +Error: no mailbox bob@example.com/)
  const [bounce, outage] = [first.slice(0, 12), second.slice(0, 12)]
  const listed = await queues('list', 'letters', '--error', bounce, '--newest')
  expect(listed.out).toMatch(/^ID .* STARTED +ENDED .*\nc .*\na .*\n$/)
  expect((await queues('retry-all', 'letters', '--error', outage)).out).toBe('retried 1 job\n')
  const clear = ['clear', 'letters', '--state', 'failed', '--older-than-ms']
  expect((await queues(...clear, '3600000')).out).toBe('removed 0 jobs\n')
  expect((await queues(...clear, '0', '--error', bounce)).out).toBe('removed 2 jobs\n')
  expect(await queue.counts()).toMatchObject({ failed: 0, waiting: 1 })
})

test('an operator deletes a queue that has jobs only with --drop-jobs', async () => {
  const app = await service('/leaving')
  await app.queue('exports').add(1)
  expect(await queues('delete', 'exports')).toMatchObject({
    notes: expect.stringMatching(/has 1 job.*--drop-jobs/) as string,
  })
  expect((await queues('delete', 'exports', '--drop-jobs')).out).toBe(
    'deleted /leaving/queues/exports\n',
  )
  expect(await app.queues()).toEqual([])
})

test('an operator finds the largest group, and counts, lists, pauses, retries and clears only that', async () => {
  const queue = (await service('/tenants')).queue('sync', { perGroup: { maxRunning: 2 } })
  await queue.addAll(['acme', 'acme', 'globex'].map((group) => ({ data: 1, group })))
  const worker = queue.work(({ fatal }) => fatal('down'))
  await vi.waitFor(async () => expect((await queue.counts()).failed).toBe(3), 60_000)
  await worker.stop()
  const ofAcme = async (verb: string, ...args: string[]) =>
    (await queues(verb, 'sync', '--group', 'acme', ...args)).out

  expect(await ofAcme('pause')).toBe('paused group acme of /tenants/queues/sync\n')
  expect((await queues('groups', 'sync')).out).toMatch(
    /^GROUP .*\nacme .* 2 +yes +perGroup: max-running 2\nglobex .* 1 +no .*\n$/,
  )
  expect(await ofAcme('errors')).toMatch(/\n\w{12} +2 +0 /)
  expect(await ofAcme('retry-all')).toBe('retried 2 jobs\n')
  expect(await ofAcme('counts')).toMatch(/\nacme +paused +2 /)
  expect((await ofAcme('list')).match(/acme|globex/g)).toEqual(['acme', 'acme'])
  await ofAcme('resume')
  expect(await ofAcme('clear', '--state', 'failed')).toBe('removed 0 jobs\n')
  expect(await ofAcme('clear', '--state', 'waiting')).toBe('removed 2 jobs\n')
  expect(await queue.counts()).toMatchObject({ failed: 1, waiting: 0 })
  expect(await queue.counts({ group: 'acme' })).toMatchObject({ isPaused: false })
})

test('an operator shows, sets and lifts the limits of a group and of its queue', async () => {
  await (await service('/limited')).queue('crm', { perGroup: { maxRunning: 2 } }).add(1)
  const limits = async (...args: string[]) => (await queues('limits', 'crm', ...args)).out
  const acme = ['--group', 'acme']

  expect(await limits(...acme, '--max-running', '4', '--rate', '50/1000')).toBe(
    'own: max-running 4, rate 50/1000\n',
  )
  expect(await limits(...acme, '--rate', 'none')).toBe('own: none\n')
  expect(await limits(...acme, '--reset')).toBe('perGroup: max-running 2\n')
  await limits('--max-running', '9', '--rate', '5/1000', '--max-bytes', '1000000')
  expect(await limits('--max-running', 'none')).toBe(
    'queue: rate 5/1000, max-bytes 1000000\nperGroup: max-running 2\n',
  )
})

test('an operator lists the calls of a workflow, signals it, and watches it to its end', async () => {
  const app = await service('/followed')
  const [queue, labels] = [app.queue('sales'), app.queue('labels')]
  labels.work(({ fatal }) => fatal(new Error('no paper')))
  queue.work(async (job) => {
    await job.step('charge', () => secret)
    await job.runAll('print', labels, [{ data: 1, id: 'label' }])
    return (await job.waitFor('approved', { timeoutMs: 3_600_000 })).value
  })
  await queue.add(1, { id: 'sale' })
  await vi.waitFor(async () => expect((await queue.counts()).awaitingSignal).toBe(1), 60_000)

  expect((await queues('calls', 'sales', 'sale')).out).toMatch(
    /^sale is delayed\nCALL .*\nstep +charge +done .*\nrun +print +done .*\nchild +label +failed .*no paper\nwaitFor +approved +waiting .*\n$/,
  )
  expect((await queues('calls', 'sales', 'sale', '--json')).out).not.toContain(secret)
  expect((await queues('retry', 'labels', 'label')).notes).toContain(
    'is a child; retry its parent sale in /followed/queues/sales',
  )
  const first = Promise.withResolvers<string>()
  const watching = run(['queues', 'watch', 'sales', 'sale', '--to', shared().to], {
    onOutput: first.resolve,
  })
  expect(JSON.parse(await first.promise)).toMatchObject({ state: 'delayed' })
  expect((await queues('signal', 'sales', 'sale', 'approved', '"ada"')).out).toBe(
    'signalled sale\n',
  )
  const { code, out } = await watching
  expect([code, JSON.parse(out.trimEnd().split('\n').at(-1)!)]).toMatchObject([
    0,
    { state: 'done', result: 'ada' },
  ])
})

test('watch exits with 1 for a job that an operator has cancelled', async () => {
  const queue = (await service('/cancelled')).queue('trips')
  queue.work(({ sleep }) => sleep('holiday', 3_600_000))
  await queue.add(1, { id: 'trip' })

  expect((await queues('cancel', 'trips', 'trip')).out).toBe('cancelled trip\n')

  expect(await queues('watch', 'trips', 'trip')).toMatchObject({
    code: 1,
    out: expect.stringContaining('CANCELLED') as string,
  })
})

test('a mistake is refused with the right words', async () => {
  const parcels = (await service('/mistaken')).queue('parcels')
  await addFailed(parcels, 'waits', 'no such address')
  await parcels.add(1, { id: 'waits' })
  const { id: failedId } = (await parcels.list({ state: 'failed' })).jobs[0]!
  const refusals = [
    [['retry', 'parcels', failedId], 1, 'a newer job has the id of the failed job'],
    [['retry', 'parcels', 'waits'], 1, 'there is no failed or delayed job waits'],
    [['remove', 'parcels', 'gone'], 1, 'there is no job gone'],
    [['get', 'parcels', 'gone'], 1, 'there is no job gone'],
    [['watch', 'parcels', 'gone'], 1, 'there is no job gone'],
    [['calls', 'parcels', 'gone'], 1, 'there is no job gone'],
    [['cancel', 'parcels', failedId], 1, 'there is no unfinished job'],
    [['signal', 'parcels', 'gone', 'paid'], 1, 'there is no job gone'],
    [['signal', 'parcels', 'waits', 'paid', 'ada'], 2, 'the value is no JSON'],
    [['signal', 'parcels', 'waits'], 2, 'write queues signal QUEUE ID NAME [VALUE]'],
    [['limits', 'parcels', '--rate', '50'], 2, 'write 50/1000'],
    [['limits', 'parcels', '--reset'], 2, '--group NAME --reset'],
    [['delete', 'parcels', '--group', 'acme'], 2, '--group goes only with'],
    [['retry', 'parcels'], 2, 'write queues retry QUEUE ID'],
    [['pause', 'parcel'], 2, 'there is no queue parcel'],
    [['puase', 'parcels'], 2, 'write queues /PATH, or'],
    [['list', 'parcels', '--state', 'dead'], 2, '--state is dead: write one of waiting'],
    [['clear', 'parcels'], 2, 'write queues clear QUEUE --state STATE'],
    [['remove', 'parcels', 'waits', '--state', 'failed'], 2, '--state goes only with queues list'],
  ] as const

  for (const [args, code, words] of refusals) {
    expect(await queues(...args)).toMatchObject({
      code,
      notes: expect.stringContaining(words) as string,
    })
  }
})
