/** `outage.ts SECONDS`: PostgreSQL stops for so long under two replicas, while their dashboards are open in Chromium. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { join } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { inspected } from '../../../packages/conclave/src/peer/monitoring/inspection.ts'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { sleep, until } from '../../support/processes/waiting.ts'
import { openPage, startBrowser } from './browser.ts'

const headline = 'Writes wait for the shared storage'

async function replica(ensemble: string) {
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-dashboard-'))
  const source = { ensemble, secret: 'c3'.repeat(32), dir, listen: { host: '127.0.0.1' } }
  const app = await join(source, '/shop', { closeOnSignals: false, onError: () => undefined })
  await app.schedule('report', '@yearly', () => undefined).resume()
  const pages = dashboard(app.peer, { authorize: () => true, writable: true })
  const server = createServer(pages).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    app,
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await app.close({ timeoutMs: 1_000 }).catch(() => undefined)
      await rm(dir, { recursive: true, force: true })
    },
  }
}

async function checkOverview(page: Page, port: number): Promise<void> {
  const text = await page.locator('main').innerText()
  assert.match(text, new RegExp(`${headline} since`))
  assert.equal(
    text.split(`127.0.0.1:${port}/postgres`).length,
    2,
    `the cause stands once in:\n${text}`,
  )
  assert.match(text, /The lists below are [\d.]+ (s|min) old/)
  assert.match(text, /The shared storage has failed/)
  assert.match(await page.locator('#locks').innerText(), /billing/)
  assert.match(await page.locator('#jobs').innerText(), /report/)
  assert.doesNotMatch(text, /this replica|if a replica fails|storage up to date|quorum|bucket/i)
}

/** Returns how long the pages have taken to tell of the outage. */
async function checkOutage(browser: Browser, durationMs: number): Promise<number> {
  const database = await startPostgres()
  try {
    await using first = await replica(database.address)
    await using second = await replica(database.address)
    await first.app.acquire('billing')
    await until(
      'a pair',
      async () =>
        (await inspected(first.app.peer).inspect({ about: 'status' })).failuresTolerated === 1,
    )
    const pages = await Promise.all(
      [first, second, second].map(async ({ address }) => (await openPage(browser, address)).page),
    )
    const [one, other, ofJob] = pages as [Page, Page, Page]
    for (const page of pages) await page.locator('#locks').getByText('billing').waitFor()
    await ofJob.locator('#jobs').getByRole('link', { name: 'report' }).click()

    await database.stop()
    const sinceMs = performance.now()
    await ofJob.getByRole('button', { name: 'Pause' }).click()
    await Promise.all(pages.map((page) => page.locator('h1', { hasText: headline }).waitFor()))
    const noticedMs = performance.now() - sinceMs
    await sleep(sinceMs + durationMs - performance.now())
    for (const page of [one, other]) await checkOverview(page, database.port)
    const refusal = ofJob.locator('#failed:visible', { hasText: 'shared storage' }).first()
    await refusal.waitFor()

    await database.start()
    for (const page of [one, other]) {
      await page.getByText('The shared storage is back, after').waitFor()
      await page.locator('#age').waitFor({ state: 'detached' })
    }
    await refusal.waitFor({ state: 'detached' })
    await Promise.all(pages.map((page) => page.close()))
    return noticedMs
  } finally {
    await database.close()
  }
}

const chromium = await startBrowser()
const noticedMs = await checkOutage(chromium, 1_000 * Number(process.argv[2] ?? 60)).finally(() =>
  chromium.close(),
)
console.log(
  `the pages tell of the outage after ${Math.round(noticedMs)} ms, keep the locks and jobs, and show its end`,
)
