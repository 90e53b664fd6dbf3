/** What operators see of work queues. test/package/dashboard has the pages in a browser. */
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { queueConditions } from '@conclave/recipes'
import { dashboard } from '@conclave/dashboard'
import { instrument, register } from '@conclave/adapters/metrics'
import { join, overview, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'

class Reader extends MetricReader {
  onShutdown = (): Promise<void> => Promise.resolve()
  onForceFlush = (): Promise<void> => Promise.resolve()
}

const path = '/eu/shop/queues/mails%2Fout'

function shop(group: TestEnsemble): Promise<App> {
  return join(group.peer(1), '/eu/shop', { clock: group.clock, onError: () => undefined })
}

test('the overview finds a queue, and takes none of its znodes for a job, a lock or a member', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  const mails = app.queue('mails/out')
  await mails.addAll(
    Array.from({ length: 300 }, (_, data) => ({ data, id: `${data}`, delayMs: 1e9 })),
  )
  mails.work(() => undefined)
  await group.advance(1_000)
  // Not a queue, although it is where one would be.
  await using other = await join(group.peer(1), '/eu/queues/billing', { clock: group.clock })
  await other.schedule('report', '0 3 * * *', () => 1).resume()

  const found = await overview(await app.session())

  expect(found.queues).toEqual([{ name: 'mails/out', group: '/eu/shop', path }])
  expect(found).toMatchObject({
    locks: [],
    jobs: [{ name: 'report' }],
    isComplete: true,
    unreadable: [],
  })
  expect(found.groups.map((one) => one.path)).toEqual(['/eu/queues/billing', '/eu/shop'])
  expect(found.znodeCount).toBeLessThan(30)
})

test('a backlog is unattended after a minute without a worker, unless its queue is paused', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  const conditions = async (): Promise<string[]> =>
    (await app.queues()).map((queue) => `${queue.name} ${queueConditions(queue).join()}`)
  await app.queue('large', { maxBytes: 100_000 }).add('x'.repeat(96_000), { delayMs: 1e9 })
  await app.queue('mails').add('ada')
  expect(await conditions()).toEqual(['large full', 'mails ok'])

  await group.advance(61_000)

  expect(await conditions()).toEqual(['mails unattended', 'large full'])
  await app.queue('mails').pause()
  expect(await conditions()).toEqual(['large full', 'mails paused'])
})

test('the counts are metrics in prom-client and OpenTelemetry', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await shop(group)
  await app
    .queue('mails/out')
    .addAll([0, 0, 1e9].map((delayMs) => ({ data: 1, group: 'acme', delayMs })))
  await group.advance(90_000)
  const registry = new Registry()
  register(app, registry)
  const reader = new Reader()
  await instrument(app, { meterProvider: new MeterProvider({ readers: [reader] }) })

  const text = await registry.metrics()
  const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics

  const samples = text.matchAll(
    /^conclave_queue_(\w+)\{group="\/eu\/shop",name="mails\/out"\} (.+)$/gm,
  )
  expect(
    Object.fromEntries(Array.from(samples, ([, name, value]) => [name, Number(value)])),
  ).toEqual({
    ...{ jobs_waiting: 2, jobs_delayed: 1, jobs_running: 0, jobs_failed: 0, workers: 0, paused: 0 },
    ...{ groups_waiting: 1, groups_largest: 2, jobs_sleeping: 0, jobs_awaiting_signal: 0 },
    jobs_retrying: 0,
    oldest_waiting_seconds: expect.closeTo(90, -1) as number,
    size_bytes: (await app.queue('mails/out').counts()).bytes,
    limit_bytes: 64 * 2 ** 20,
  })
  const waiting = scope?.metrics.find(
    ({ descriptor }) => descriptor.name === 'conclave.queue.jobs.waiting',
  )
  expect(waiting?.dataPoints).toMatchObject([
    { value: 2, attributes: { 'conclave.group': '/eu/shop', 'conclave.queue.name': 'mails/out' } },
  ])
  await app.close()
  expect(await registry.metrics()).not.toContain('mails/out')
})

test("no page of the dashboard's tree shows the data of a job", async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  await app.queue('mails/out').add('the-reset-token', { id: 'ada' })
  const pages = dashboard(group.peer(1), { authorize: () => true })

  for await (const znode of (await app.session()).scan(path, { depth: 'subtree' })) {
    if (znode.stat.numChildren === 0 && znode.data.length === 0) continue
    const address = `http://localhost/?znode=${encodeURIComponent(znode.path)}`
    const page = await (await pages.fetch(new Request(address))).text()
    expect(page).toMatch(/Waiting jobs|Counting the jobs/)
    expect(page).not.toContain('the-reset-token')
  }
})

test("the dashboard's page of a queue shows the groups of its jobs, as text", async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  await app
    .queue('mails/out')
    .addAll(['<b>', '<b>', 'acme'].map((one) => ({ data: 1, group: one })))
  const pages = dashboard(group.peer(1), { authorize: () => true })

  const address = `http://localhost/?znode=${encodeURIComponent(path)}`
  const page = await (await pages.fetch(new Request(address))).text()

  expect(page).toMatch(/2 groups wait.*id="groups".*&lt;b&gt;.*acme/s)
  expect(page).toMatch(/<small>group .*acme/)
  expect(page).not.toContain('<b>')
})

test('the dashboard and the metrics show where jobs with steps are, and no result', async () => {
  // The dashboard tells delayed jobs from due ones by the machine's clock.
  await using group = await ensemble({ peers: 1, startsAt: new Date() })
  await using app = await shop(group)
  const mails = app.queue<boolean>('mails/out')
  await mails.addAll([true, true, false].map((data) => ({ data })))
  mails.work(async ({ data, step, sleep, waitFor }) => {
    await step('token', () => 'the-reset-token')
    await (data ? sleep('cool', 1e9) : waitFor('<b>', { timeoutMs: 1e9 }))
  })
  await group.advance(1_000)
  const pages = dashboard(group.peer(1), { authorize: () => true, writable: true })
  const registry = new Registry()
  register(app, registry)

  const address = `http://localhost/?queue=${encodeURIComponent(path)}`
  const page = await (await pages.fetch(new Request(address))).text()

  expect(page).toMatch(/waits for signal.*sleeps in cool/s)
  expect(page.match(/ends every sleep that it is in \(cool\)/g)).toHaveLength(2)
  expect(page).not.toMatch(/<b>|the-reset-token/)
  expect(await registry.metrics()).toMatch(
    /jobs_sleeping\{.*\} 2$[^]*jobs_awaiting_signal\{.*\} 1$/m,
  )
})

test("a read-only dashboard has no form on the pages of a group and a job, and tells a group's pause from the queue's", async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  const mails = app.queue('mails/out')
  await mails.add('the-reset-token', { id: 'ada', group: 'acme' })
  await mails.pause()
  const pages = dashboard(group.peer(1), { authorize: () => true })
  const read = async (query: Record<string, string>): Promise<string> => {
    const search = new URLSearchParams({ queue: path, part: 'main', ...query }).toString()
    return (await pages.fetch(new Request(`http://localhost/?${search}`))).text()
  }

  await expect.poll(() => read({ group: 'acme' })).toMatch(/its queue is paused.*>ada</s)
  await expect.poll(() => read({ job: 'ada' })).toContain('has saved no step')
  await expect.poll(() => read({ job: 'bob' })).toContain('has no job with this id')
  for (const query of [{}, { group: 'acme' }, { job: 'ada' }])
    expect(await read(query)).not.toMatch(/class="change"|the-reset-token/)
})

test('the dashboard does not remove a job that has left the state in which it was shown', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  const mails = app.queue('mails/out')
  await mails.add('a new job with the id of a failed one', { id: 'ada' })
  const pages = dashboard(group.peer(1), { authorize: () => true, writable: true })

  const response = await pages.fetch(
    new Request('http://localhost/', {
      method: 'POST',
      headers: { 'conclave-dashboard': 'change', host: 'localhost' },
      body: new URLSearchParams({
        action: 'removeJob',
        znode: path,
        id: '"ada"',
        state: 'failed',
        added: '0',
        ended: '0',
      }),
    }),
  )

  expect([response.status, await response.text()]).toEqual([
    409,
    'Job ada is no longer failed, so nothing was changed.',
  ])
  expect((await mails.get('ada'))?.state).toBe('waiting')
})

test('the dashboard says why Retry all has retried no job', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  const mails = app.queue('mails/out')
  await mails.add('old', { id: 'ada' })
  mails.work(({ fatal }) => Promise.reject(fatal('no template')))
  await group.advance(1_000)
  await mails.add('new', { id: 'ada', delayMs: 1e9 })
  const pages = dashboard(group.peer(1), { authorize: () => true, writable: true })

  const response = await pages.fetch(
    new Request('http://localhost/', {
      method: 'POST',
      headers: { 'conclave-dashboard': 'change', host: 'localhost' },
      body: new URLSearchParams({ action: 'retryAll', znode: path }),
    }),
  )

  expect(await response.text()).toContain('newer jobs have their ids')
  expect(await mails.counts()).toMatchObject({ failed: 1, delayed: 1 })
})

test('a queue that this release cannot read does not hide the rest of the dashboard', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await shop(group)
  await app.queue('mails/out').add('ada')
  await app.once('migration', () => 1)
  await (await app.session()).set(path, '{"format":99}')
  const pages = dashboard(group.peer(1), { authorize: () => true })

  const page = await (await pages.fetch(new Request('http://localhost/?part=main'))).text()

  expect(page).toMatch(/The queues cannot be read: .* has format 99/)
  expect(page).toContain('migration')
})
