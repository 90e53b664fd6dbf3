/** What needs the page's script and its style: typing during a refresh, a change that fails, dates, and long names. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Browser, Page } from 'playwright-core'
import type { Peer } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'

const longName = `customers/${'x'.repeat(120)}`
const ignore = (): void => undefined

/** `checkPage` checks the layout of a page. */
export async function checkEveryday(
  browser: Browser,
  { peer, address }: { readonly peer: Peer; readonly address: string },
  checkPage: (address: string) => Promise<void>,
  say: (line: string) => void,
): Promise<void> {
  await using app = await join(peer, '/office', { id: longName, onError: ignore })
  const year = new Date().getFullYear() + 2
  await app.schedule(longName, `${year}-06-15T12:00:00Z`, ignore).resume()
  await app.map(longName).set(longName, 1)
  app.partitions(longName, { count: 2 }, ({ signal }) => once(signal, 'abort').then(ignore))
  const { page } = await openPage(browser, `${address}?find=office`)
  await checkTyping(page, app)
  say('the search keeps its text and its focus through a refresh')

  await page.locator('#jobs').getByRole('link', { name: longName }).click()
  await page.getByText(`Jun ${year}`).waitFor()
  await checkFailedChange(page)
  say('a date in another year has its year, and a change that fails says so')

  const map = `/office/maps/${encodeURIComponent(longName)}`
  const queries = [{ find: longName }, { znode: map, key: longName }]
  await Promise.all(
    queries.map((query) =>
      checkPage(`${address}?${String(new URLSearchParams(query as Record<string, string>))}`),
    ),
  )
  say('long names fit a phone')
  await page.close()
}

/** The notice of a failed job appears above the search, or grows there. */
async function checkTyping(page: Page, app: App): Promise<void> {
  const search = page.getByRole('searchbox')
  await search.fill('half a na')
  const job = app.schedule('failing', '@yearly', () => Promise.reject(new Error('no')))
  await job.runNow()
  await page.locator('#jobs').getByRole('link', { name: 'failing' }).waitFor()
  await page.keyboard.type('me')
  assert.equal(await search.inputValue(), 'half a name')
}

async function checkFailedChange(page: Page): Promise<void> {
  let answer = (): Promise<void> => Promise.resolve()
  let isAsked = false
  await page.route('**', (route) => {
    if (route.request().method() !== 'POST') return route.continue()
    isAsked = true
    answer = () => route.fulfill({ status: 502, body: '' })
    return undefined
  })
  const pause = async (): Promise<void> => {
    isAsked = false
    await page.getByRole('button', { name: 'Pause' }).click()
    await until('the request', () => isAsked)
  }
  await pause()
  await answer()
  await page.getByRole('alert').getByText('The answer was 502.').waitFor()
  await pause()
  // As when a refresh cannot read the job.
  await page.evaluate("document.querySelector('.buttons').remove()")
  await answer()
  await page.getByRole('alert').getByText('Pause has failed').waitFor()
}
