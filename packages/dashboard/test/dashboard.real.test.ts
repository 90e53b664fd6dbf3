import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { runInNewContext } from 'node:vm'
import type { Peer } from 'conclave'
import { dashboard, type Dashboard, type DashboardOptions } from '@conclave/dashboard'
import { join, Lock, overview } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { fastify } from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { visible } from '../src/markup.ts'
import { overviewPage, warningsOf } from '../src/overview-page.ts'
import { pageScript } from '../src/page-script.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

async function standalone(options?: DashboardOptions): Promise<{ peer: Peer; pages: Dashboard }> {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  const pages = dashboard(peer, { authorize: () => true, ...options })
  await peer.ready()
  return { peer, pages }
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.close()
    server.closeAllConnections()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const base = 'http://here/any/path'
const own = { 'conclave-dashboard': 'change' }

async function read(pages: Dashboard, query: string): Promise<string> {
  return (await pages.fetch(new Request(`${base}?part=main&${query}`))).text()
}

function post(
  fields: Readonly<Record<string, string>>,
  headers: Record<string, string> = own,
): Request {
  return new Request(base, { method: 'POST', headers, body: new URLSearchParams(fields) })
}

test('joined emoji stay one, and a joiner elsewhere is shown', () => {
  const emoji = ['👩‍👩‍👧', '🧑🏽‍🚀', '❤️‍🔥']
  for (const one of emoji) expect(visible(one)).toBe(one)
  expect(visible('lo\u200dck')).toBe('lo⟨U+200D⟩ck')
})

describe('the dashboard', () => {
  test('text of users stays text, and invisible characters are shown', async () => {
    const { peer, pages } = await standalone()
    const session = await peer.session()
    const evil = '<script>alert("1")</script>\u202e\u0007'
    await new Lock(session, '/<b>', { id: evil }).acquire()
    await session.create("/'quoted'", evil)

    for (const query of ['', 'znode=/', "znode=/'quoted'", 'find=<script>']) {
      const page = await read(pages, query)
      expect(page).not.toMatch(/<script|<b>|\u202e|\u0007/)
    }
    expect(await read(pages, "znode=/'quoted'")).toContain(
      '&lt;script&gt;alert(&quot;1&quot;)&lt;/script&gt;⟨U+202E⟩␇',
    )
    expect(await read(pages, '')).toContain('1 of 1 voter, peer 1 leads')
  })

  test('a map is listed with its size', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/shop', { clock: group.clock })
    await app.map('<b>codes').set('k', new Uint8Array(2_048))
    const pages = dashboard(group.peer(1), { authorize: () => true })

    expect(await read(pages, 'find=codes')).toMatch(/&lt;b&gt;codes[^]*map[^]*2\.0 KiB[^]*1 key/)
  })

  test('jobs that do not run come before more jobs than the page shows', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const nowMs = group.clock.now()
    const create = (path: string, record: object): Promise<unknown> =>
      session.create(`/shop/${path}`, JSON.stringify(record), { parents: true })
    const run = `run-${'0'.repeat(32)}`
    const [pastMs, futureMs] = [nowMs - 3_600_000, nowMs + 3_600_000]
    const names = Array.from({ length: 30 }, (_, at) => `jobs/a-${at}`)
    await Promise.all(names.map((name) => create(name, { state: 'failed', run, nextMs: futureMs })))
    await create('jobs/x', { state: 'done', run, nextMs: pastMs })
    await create('jobs/y', { state: 'running', run, nextMs: pastMs })
    await session.create(`/shop/jobs/y/${run}`, '', { mode: 'ephemeral' })
    await create('jobs/z', { state: 'done', run, plannedMs: futureMs, nextMs: futureMs })
    const { text } = overviewPage({
      status: group.peer(1).status(),
      overview: { readMs: 0, ...(await overview(session)), queues: [] },
      readMs: undefined,
      problem: undefined,
      events: [],
      nowMs,
      query: new URLSearchParams(),
    })

    expect(text.match(/(overdue|held): [^<]*/g)).toEqual([
      'overdue: no process runs it',
      'overdue: the last run has not ended',
      'held: a wrong clock ran it for a future time',
    ])
  })

  test('a disk that hangs is shown', async () => {
    await using group = await ensemble({ peers: 1 })
    const status = { ...group.peer(1).status(), diskFailure: 'the disk is silent' }

    expect(warningsOf(status)).toEqual(['This peer cannot write: the disk is silent'])
  })

  test('a restart of the ensemble is shown for three days, with what may be lost', async () => {
    await using group = await ensemble({ peers: 1 })
    const lastRestart = { atMs: 1_000, message: 'writes after zxid 1:5 may be lost' }
    const status = { ...group.peer(1).status(), lastRestart }
    const unread = { overview: undefined, readMs: undefined, problem: undefined, events: [] }
    const textAfter = (days: number): string =>
      overviewPage({ ...unread, status, nowMs: days * 86_400_000, query: new URLSearchParams() })
        .text

    expect(textAfter(3)).toContain('Writes after zxid 1:5 may be lost.')
    expect(textAfter(4)).not.toContain('may be lost')
  })

  test('the policy allows only the scripts and styles of the page', async () => {
    const { pages } = await standalone()
    const response = await pages.fetch(new Request(base))
    const policy = response.headers.get('content-security-policy') ?? ''
    const page = await response.text()

    expect(policy).toContain("default-src 'none'")
    expect(policy).not.toMatch(/unsafe|https?:/)
    for (const element of ['style', 'script']) {
      const [, text = ''] = new RegExp(`<${element}>([^]*?)</${element}>`).exec(page) ?? []
      const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
      expect(policy).toContain(`'sha256-${Buffer.from(hash).toString('base64')}'`)
    }
  })

  test('changes are refused unless the dashboard is writable', async () => {
    const { peer, pages } = await standalone()
    const response = await pages.fetch(post({ action: 'create', znode: '/', name: 'a', value: '' }))

    expect(response.status).toBe(403)
    expect(await (await peer.session()).find('/a')).toBeUndefined()
  })

  test('changes are refused if they come from another site', async () => {
    const { peer, pages } = await standalone({ writable: true })
    const fields = { action: 'create', znode: '/', name: 'a', value: '' }
    const refused = [
      post(fields, {}),
      post(fields, { ...own, 'sec-fetch-site': 'cross-site' }),
      post(fields, { ...own, 'sec-fetch-site': 'same-site' }),
    ]

    for (const request of refused) expect((await pages.fetch(request)).status).toBe(403)
    expect(await (await peer.session()).find('/a')).toBeUndefined()
  })

  test('a form that is too long is answered', async () => {
    const { pages } = await standalone({ writable: true })
    const address = await serve(pages)
    const body = new URLSearchParams({ action: 'create', value: 'x'.repeat(8_000_000) })
    const response = await fetch(address, { method: 'POST', headers: own, body })

    expect(await response.text()).toMatch(/^the form has more than 4,194,304 bytes/)
  })

  test('a response that something else has spoiled does not end the process', async () => {
    const { pages } = await standalone()
    const address = await serve((request, response) => {
      response.writeHead = () => {
        throw new Error('of the application')
      }
      pages(request, response)
    })

    await expect(fetch(address)).rejects.toThrow()
  })

  test('a writable dashboard creates, changes and deletes what has the expected version', async () => {
    const { peer, pages } = await standalone({ writable: true })
    const session = await peer.session()
    const change = async (fields: Readonly<Record<string, string>>): Promise<string> => {
      const response = await pages.fetch(post(fields))
      return `${response.status} ${await response.text()}`
    }

    expect(await change({ action: 'create', znode: '/', name: 'a', value: 'x' })).toBe(
      '200 {"next":"?znode=%2Fa"}',
    )
    const hex = { action: 'set', znode: '/a', format: 'hex', value: '00 ff\n10' }
    expect(await change({ ...hex, version: '0' })).toBe('200 {"next":"?znode=%2Fa"}')
    expect([...(await session.get('/a')).data]).toEqual([0, 255, 16])
    expect(await change({ ...hex, version: '0' })).toMatch(/^409 Somebody else has changed/)
    expect(await change({ ...hex, version: '-1' })).toMatch(/^409 the version is no number/)
    expect(await change({ ...hex, version: '1', value: '0' })).toMatch(/^409 the value is not hex/)
    expect(await change({ action: 'delete', znode: '/a', version: '0' })).toMatch(/^409/)
    expect(await change({ action: 'delete', znode: '/a', version: '1' })).toBe(
      '200 {"next":"?znode=%2F"}',
    )
    expect(await session.find('/a')).toBeUndefined()
  })

  test('a framework may cut the address and parse the form before', async () => {
    const { pages } = await standalone({ writable: true })
    const address = await serve((request, response) => {
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => chunks.push(chunk))
      request.on('end', () => {
        const body = Object.fromEntries(new URLSearchParams(Buffer.concat(chunks).toString()))
        const parsed = Object.assign(request, { originalUrl: request.url, url: '/', body })
        // A stream says that it has ended after this event.
        process.nextTick(() => pages(parsed, response))
      })
    })
    const body = new URLSearchParams({ action: 'create', znode: '/', name: 'b', value: 'hello' })
    const created = await fetch(`${address}/admin`, { method: 'POST', headers: own, body })

    expect(await created.json()).toEqual({ next: '?znode=%2Fb' })
    expect(await (await fetch(`${address}/admin?znode=/b`)).text()).toContain('hello')
  })

  test('Fastify serves the pages, takes small forms, and closes although somebody looks at them', async () => {
    const { peer, pages } = await standalone({ writable: true })
    const app = await join(peer, '/shop')
    await app.schedules('report', () => undefined).set('acme', '@daily')
    const server = fastify()
    server.all('/admin', (request, reply) => {
      reply.hijack()
      pages(request.raw, reply.raw)
    })
    const address = await server.listen({ host: '127.0.0.1', port: 0 })

    expect(await (await fetch(`${address}/admin?part=main`)).text()).toContain('peer 1 leads')
    const form = new URLSearchParams({ action: 'create', znode: '/', name: 'b', value: 'hello' })
    const headers = { ...own, 'conclave-form': String(form) }
    expect(await (await fetch(`${address}/admin`, { method: 'POST', headers })).json()).toEqual({
      next: '?znode=%2Fb',
    })
    const session = await app.session()
    await expect.poll(async () => (await overview(session)).partitions).not.toEqual([])
    const found = await overview(session)
    const page = await read(pages, '')
    expect(
      [found.partitions.length, page.includes('class="partitions"')],
      'the buckets of stored schedules',
    ).toEqual([1, false])
    await app.close()
    await server.close()
  })

  test('the page of a closed peer says that it is closed', async () => {
    const { peer, pages } = await standalone()
    await peer.close()

    const page = await read(pages, '')
    expect(page).toContain('This peer is closed.')
    expect(page).toContain('Peer 1 is closed: open it again')
    expect(page, 'it does not know who leads or who has a lock now').not.toMatch(/leader|lock/)
  })

  test('a long binary value is shown as hex, and long text without a cut character', async () => {
    const { peer, pages } = await standalone()
    const session = await peer.session()
    await session.create('/binary', new Uint8Array(70_000).fill(200))
    await session.create('/text', `x${'ä'.repeat(40_000)}`)

    expect(await read(pages, 'znode=/binary')).toContain('c8 c8 c8')
    expect(await read(pages, 'znode=/text')).toMatch(/xä+</)
    expect(await read(pages, 'znode=/')).not.toContain('\ufffd')
    expect(await read(pages, 'znode=text')).toContain('>Path &quot;text&quot; does not begin')
  })
})

test('the dashboard says that it leaves out a protected service, and shows it with the option auth', async () => {
  const auth = [{ scheme: 'digest', proof: 'shop:a password' }]
  const { peer, pages } = await standalone({ auth, writable: true })
  await using app = await join(peer, '/shop', {
    auth,
    acl: [{ scheme: 'auth', id: '', permissions: 'all' }],
  })
  const job = app.schedule('invoices', '0 3 1 1 *', () => undefined)
  await job.resume()

  await vi.waitFor(async () => expect(await read(pages, '')).toContain('invoices'), 60_000)
  expect(await read(pages, '')).not.toContain('incomplete')
  await pages.fetch(post({ action: 'pause', znode: '/shop/jobs/invoices' }))
  expect(await job.nextRun({ read: 'linearizable' })).toBeUndefined()

  const stranger = dashboard(peer, { authorize: () => true })
  await vi.waitFor(async () => expect(await read(stranger, '')).toContain('may not read'), 60_000)
  expect(await read(stranger, '')).not.toMatch(/No job yet|No process has/)
})

test('the dashboard shows skipped times of jobs and stored schedules, and operates one schedule', async () => {
  await using group = await ensemble({ peers: 1, startsAt: Date.now() - 600_000 })
  const pages = dashboard(group.peer(1), { authorize: () => true, writable: true })
  const start = (): ReturnType<typeof join> =>
    join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const due = new Date(group.clock.now() + 120_000)
  const yearly = `${due.getUTCMinutes()} ${due.getUTCHours()} ${due.getUTCDate()} ${due.getUTCMonth() + 1} *`
  const old = await start()
  await old.schedule('billing', yearly, () => undefined).resume()
  await old.schedules('reports').set('<acme>', yearly)
  await old.close()
  await group.advance(300_000)
  const app = await start()
  const plans = app.schedules('reports', () => undefined, { missed: 'skip' })
  app.schedule('billing', yearly, () => undefined, { missed: 'skip' })
  await group.advance(10_000)
  const ofPlan = { znode: '/shop/schedules/reports', key: '<acme>' }

  await vi.waitFor(
    async () => expect(await read(pages, '')).toMatch(/skipped: it was too late.*1 skipped/s),
    60_000,
  )
  expect(await read(pages, 'job=/shop/jobs/billing')).toContain('>skipped</span>')
  expect(await read(pages, `plans=${ofPlan.znode}&key=<acme>`)).toMatch(
    /&lt;acme&gt;.*Run now.*>skipped</s,
  )
  await pages.fetch(post({ action: 'pause', ...ofPlan }))
  expect(await plans.get('<acme>')).toMatchObject({ isPaused: true })
})

test('the top names the failing jobs, and their pages have the causes', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const cause = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
  const job = app.schedule('report', '0 3 1 1 *', () =>
    Promise.reject(new Error('no mail', { cause })),
  )
  app.schedule('healthy', '0 3 1 1 *', () => undefined)
  await job.runNow()
  await group.clock.sleep(1_000)
  const session = await group.peer(1).session()
  const page = async (): Promise<string> =>
    overviewPage({
      status: group.peer(1).status(),
      overview: { readMs: 0, ...(await overview(session)), queues: [] },
      readMs: undefined,
      problem: undefined,
      events: [],
      nowMs: (await job.lastRun())!.startedAt.getTime(),
      query: new URLSearchParams(),
    }).text

  expect(await page()).toMatch(
    /^\s*<p class="notice bad">\s*1 job needs\s+attention:\s+<a[^>]+>report<\/a> \(failed\)/,
  )
  for (const text of [
    await page(),
    await read(dashboard(group.peer(1), { authorize: () => true }), 'job=/shop/jobs/report'),
  ])
    expect(text).toContain('Error: no mail; cause: Error: refused (ECONNREFUSED)')
  await job.pause()
  expect(await page()).not.toContain('attention')
})

test.each([
  [0, 'UTC'],
  [480, 'UTC-8'],
  [-330, 'UTC+5:30'],
])('a browser with the offset %i shows times in %s', (offset, zone) => {
  const time = { dateTime: '2026-01-01T12:00:00Z', textContent: '' }
  const formatting = pageScript.slice(
    pageScript.indexOf('const two'),
    pageScript.indexOf('document.addEventListener'),
  )
  const program = `Date.prototype.getTimezoneOffset = () => offset\n${formatting}\nshowTimes(root)`
  runInNewContext(program, { offset, root: { querySelectorAll: () => [time] } })

  expect(time.textContent.split(' ').at(-1)).toBe(zone)
})
