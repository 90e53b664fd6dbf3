/** An operator finds a failed job among many, runs it again and pauses it, in Chromium. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser } from 'playwright-core'
import type { Peer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join, type Job } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'
import { confirm } from './site.ts'

const markup = '<img src=x onerror=alert(1)>'
const name = `zz ${markup}`
const yearly = '0 3 1 1 *'
const latest = { read: 'linearizable' } as const

/** `checkPage` checks the layout of a page. */
export async function checkJobs(
  browser: Browser,
  { peer, address }: { readonly peer: Peer; readonly address: string },
  checkPage: (address: string) => Promise<void>,
  say: (line: string) => void,
): Promise<void> {
  await using app = await join(peer, '/warehouse', { onError: () => undefined })
  for (let at = 10; at < 50; at += 1) await app.schedule(`job-${at}`, yearly, () => 1).resume()
  let count = 0
  const work = (): void => {
    if ((count += 1) <= 2) throw new Error(`</title></svg>${markup}`)
  }
  const job = app.schedule(name, yearly, work, { retry: { attempts: 2, backoffMs: 0 } })
  await job.runNow()
  await until('the job has failed twice', async () => (await job.history()).length === 2)

  const { page, errors } = await openPage(browser, address)
  page.on('dialog', () => assert.fail('markup has run as a script'))
  // Its name is the last of more than a page.
  await page.locator('#jobs').getByRole('link', { name }).waitFor()
  await page.locator('#jobs').getByRole('link', { name: 'Next →' }).click()
  await page.getByRole('link', { name: 'job-49' }).waitFor()
  await page.locator('#jobs').getByRole('link', { name: '← Previous' }).click()
  await page.locator('#jobs').getByRole('link', { name }).click()
  await page.getByText('failed, 2 of 2').waitFor()
  assert.equal(await page.locator('td', { hasText: `Error: </title></svg>${markup}` }).count(), 2)
  assert.equal(await page.locator('.timeline rect.bad').count(), 2)
  assert.equal(await page.locator('img').count(), 0)
  say('a failed job is on the first page of its list; markup in its name and errors stays text')

  await page.getByRole('button', { name: 'Run now' }).click()
  await confirm(page, 'Run now', 'even if it is paused')
  await page.locator('.timeline rect.good').waitFor()
  assert.equal(count, 3)
  await page.getByRole('button', { name: 'Pause' }).click()
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  assert.equal(await job.nextRun(latest), undefined)
  say('it is run again and paused with the buttons of its page')
  await checkPage(page.url())
  await checkReadOnly(browser, peer, new URL(page.url()).search, job)
  assert.equal(count, 3)
  say('a read-only dashboard has no buttons, and refuses the three actions')
  await page.getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('button', { name: 'Pause' }).waitFor()
  assert.deepEqual(errors, [])
  await page.close()
}

/** The job is paused. */
async function checkReadOnly(
  browser: Browser,
  peer: Peer,
  search: string,
  job: Job,
): Promise<void> {
  const server = createServer(dashboard(peer, { authorize: () => true }))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const { port } = server.address() as AddressInfo
    const { page } = await openPage(browser, `http://127.0.0.1:${port}/${search}`)
    await page.locator('.timeline rect.good').waitFor()
    assert.equal(await page.getByRole('button').count(), 0)
    for (const action of ['runNow', 'pause', 'resume']) {
      const body = new URLSearchParams({
        action,
        znode: new URLSearchParams(search).get('job') ?? '',
      })
      const request = {
        method: 'POST',
        headers: { 'conclave-dashboard': 'change' },
        body: String(body),
      }
      const post = `fetch(location.href, ${JSON.stringify(request)}).then(({ status }) => status)`
      assert.equal(await page.evaluate(post), 403)
    }
    assert.equal(await job.nextRun(latest), undefined)
    await page.close()
  } finally {
    server.close()
    server.closeAllConnections()
  }
}
