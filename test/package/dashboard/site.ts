/** A service of one process with its dashboard, for the checks that need a tree of their own. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { open, type Peer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join, type App, type Queue } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'

export const desktop = { width: 1_280, height: 900 }
export const phone = { width: 400, height: 840 }
export const markup = '<img src=x onerror=alert(1)>'
export const mailsQuery = '?queue=%2Fshop%2Fqueues%2Fmails'

/** What a check gets. Its resources end with it. */
export class Visit implements AsyncDisposable {
  readonly resources = new AsyncDisposableStack()
  readonly #browser: Browser
  readonly #pictures: string | undefined

  /** `pictures` is the folder for screenshots. */
  constructor(browser: Browser, pictures: string | undefined) {
    this.#browser = browser
    this.#pictures = pictures
  }

  async folder(): Promise<string> {
    const path = await mkdtemp(joinPath(tmpdir(), 'conclave-dashboard-'))
    this.resources.defer(() => rm(path, { recursive: true, force: true }))
    return path
  }

  /** Returns the address of a new server. */
  async serve(listener: RequestListener): Promise<string> {
    const server = createServer(listener).listen(0, '127.0.0.1')
    this.resources.defer(() => server.close().closeAllConnections())
    await once(server, 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  }

  /** Starts a peer of `open()` with an app, and serves its writable dashboard. */
  async shop(): Promise<{ peer: Peer; app: App; mails: Queue; address: string }> {
    const dir = await this.folder()
    const peer = this.resources.use(await open({ id: 1, dir, ensemble: 'standalone' }))
    const app = await this.member(peer, 'web-1')
    const address = await this.serve(dashboard(peer, { authorize: () => true, writable: true }))
    return { peer, app, mails: app.queue('mails'), address }
  }

  async member(peer: Peer, id: string): Promise<App> {
    return this.resources.use(await join(peer, '/shop', { id, onError: () => undefined }))
  }

  /** Opens a page. At the end, it must have had no error but the refusals that a check has caused. */
  async open(address: string, options: BrowserContextOptions = {}): Promise<Page> {
    const { page, errors } = await openPage(this.#browser, address, {
      viewport: desktop,
      ...options,
    })
    this.resources.defer(async () => {
      await page.close()
      assert.deepEqual(
        errors.filter((error) => !/status of (40[139]|503)/.test(error)),
        [],
      )
    })
    return page
  }

  /** Checks that the page fits a phone and a desktop and shows `markup` as text, and takes its pictures. */
  async look(page: Page, name: string): Promise<void> {
    assert.equal(await page.locator('img').count(), 0, `${name} has markup from a name`)
    for (const viewport of [phone, desktop]) {
      await page.setViewportSize(viewport)
      const width = await page.evaluate('document.documentElement.scrollWidth')
      assert.equal(width, viewport.width, `${name} scrolls sideways`)
      if (this.#pictures === undefined) continue
      const path = joinPath(this.#pictures, `${name}-${viewport.width}.png`)
      await page.screenshot({
        path,
        fullPage: true,
        clip: { x: 0, y: 0, ...viewport, height: 1_400 },
      })
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.resources.disposeAsync()
  }
}

/** Adds the jobs `mail-0` and so on, lets them fail for good, and leaves the queue without a worker. */
export async function addFailed(
  queue: Queue,
  count: number,
  errorOf: (serial: number) => Error,
): Promise<void> {
  await queue.addAll(Array.from({ length: count }, (_, data) => ({ data, id: `mail-${data}` })))
  const worker = queue.work(function send({ data, fatal }) {
    throw fatal(errorOf(data as number))
  })
  await until('the jobs have failed', async () => (await queue.counts()).failed === count)
  await worker.stop()
}

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole('button', { name, exact: true })
}

/** Answers the page's question, which must have this text. */
export async function confirm(page: Page, answer: string, text: string): Promise<void> {
  const dialog = page.getByRole('dialog')
  await dialog.getByText(text).waitFor()
  await button(dialog, answer).click()
}

export function rowOf(page: Page, id: string): Locator {
  return page.locator('#queue-jobs tr').filter({ has: page.getByText(id, { exact: true }) })
}

/** Resolves once the page has shown a state that was read after this call. */
export async function refreshed(page: Page): Promise<void> {
  for (let count = 0; count < 2; count += 1)
    await page.waitForRequest((request) => request.url().includes('part=main'))
}
