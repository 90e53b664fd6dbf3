/** An operator finds the failed jobs of a queue, retries and removes them, and pauses the queue, in Chromium. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser, Page } from 'playwright-core'
import type { Peer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join, type Queue } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'
import { confirm, markup } from './site.ts'

const name = `mails ${markup}`
/** A browser would change its line break in a field. */
const oddId = `"'>${markup}\n7`
const secret = 'the-reset-token'
const failedCount = 30

/** `checkPage` checks the layout of a page. */
export async function checkQueues(
  browser: Browser,
  { peer, address }: { readonly peer: Peer; readonly address: string },
  checkPage: (address: string) => Promise<void>,
  say: (line: string) => void,
): Promise<void> {
  await using app = await join(peer, '/post', { onError: () => undefined })
  const queue = app.queue(name)
  const sent: string[] = []
  let isBroken = true
  queue.work(({ id, fatal }) => {
    if (isBroken) throw fatal(new Error(`</td></table>${markup}`))
    sent.push(id)
  })
  await queue.add({ secret }, { id: oddId, key: markup })
  for (let at = 1; at < failedCount; at += 1) await queue.add({ secret }, { id: `mail-${at}` })
  await until('the jobs have failed', async () => (await queue.counts()).failed === failedCount)
  isBroken = false

  const { page, errors } = await openPage(browser, address)
  page.on('dialog', () => assert.fail('markup has run as a script'))
  await page.locator('#queues td[data-label="Failed"]', { hasText: String(failedCount) }).waitFor()
  await page
    .locator('.notice', { hasText: '1 queue needs attention' })
    .getByRole('link', { name })
    .click()
  await page.getByRole('heading', { name: 'Failed jobs' }).waitFor()
  // The heading shows before the rest of the page is parsed.
  await page.waitForLoadState()
  const withError = page.locator('#queue-jobs td', { hasText: `Error: </td></table>${markup}` })
  assert.equal(await withError.count(), 25)
  assert.equal(await page.locator('img').count(), 0)
  assert(!(await page.content()).includes(secret), "the page has a job's data")
  await checkPage(page.url())
  await page.getByRole('link', { name: 'Next →' }).click()
  await page.getByRole('link', { name: '← Previous' }).waitFor()
  assert.equal(await withError.count(), failedCount - 25)
  say("a queue's failed jobs are listed without their data; markup in names and errors stays text")

  await checkReadOnly(browser, peer, page, queue)
  say('a read-only dashboard refuses to operate a queue, and its tree shows no data of a job')
  await operate(page, queue, sent)
  say('jobs are retried and removed, and the queue is paused and resumed, with the buttons')
  assert.deepEqual(errors, [])
  await page.close()
}

async function operate(page: Page, queue: Queue, sent: readonly string[]): Promise<void> {
  const press = async (button: string, job: string): Promise<void> => {
    const row = page.getByRole('row').filter({ has: page.getByText(job, { exact: true }) })
    await row.getByRole('button', { name: button }).click()
    await confirm(page, button, 'the failed job')
  }
  await page.getByRole('button', { name: 'Pause' }).click()
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  await press('Retry', `key ${markup}`)
  await page.getByRole('link', { name: '1 waiting' }).waitFor()
  await press('Remove', 'mail-2')
  await page.getByRole('link', { name: `${failedCount - 2} failed` }).waitFor()
  assert.equal(await queue.get('mail-2'), undefined)
  await page.getByText('the oldest job has waited for').waitFor()
  assert.deepEqual(sent, [])
  await page.getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('button', { name: 'Pause' }).waitFor()
  await until('the retried job has run', () => sent.length > 0)
  assert.deepEqual(sent, [oddId])
}

async function checkReadOnly(
  browser: Browser,
  peer: Peer,
  writable: Page,
  queue: Queue,
): Promise<void> {
  const server = createServer(dashboard(peer, { authorize: () => true }))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    const znode = new URL(writable.url()).searchParams.get('queue') ?? ''
    const { page } = await openPage(
      browser,
      `${address}?znode=${encodeURIComponent(`${znode}/data`)}`,
    )
    await page.getByRole('heading', { name: 'Failed jobs' }).waitFor()
    assert.equal(await page.getByRole('button').count(), 0)
    for (const action of [
      'pauseQueue',
      'retryJob',
      'retryAll',
      'removeJob',
      'clear',
      'cancelJob',
      'signalJob',
      'setLimits',
    ]) {
      const body = new URLSearchParams({ action, znode, id: '"mail-1"', state: 'failed' })
      const headers = { 'conclave-dashboard': 'change' }
      assert.equal((await fetch(address, { method: 'POST', headers, body })).status, 403)
    }
    const { failed, isPaused } = await queue.counts()
    assert.deepEqual([failed, isPaused], [failedCount, false])
    await page.close()
  } finally {
    server.close()
    server.closeAllConnections()
  }
}
