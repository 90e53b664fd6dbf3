/** Chromium from PATH, and pages that note what must not happen. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core'

/** A page, and the errors that it has had. */
export interface WatchedPage {
  readonly page: Page
  /** Errors in the console, and requests to other hosts. */
  readonly errors: readonly string[]
}

const quiet = ['--disable-quic', '--no-first-run', '--disable-background-networking']

/** Starts Chromium. Rejects if it is not on PATH. */
export function startBrowser(): Promise<Browser> {
  const executablePath = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find((path) => existsSync(path))
  if (executablePath === undefined) {
    throw new Error('there is no chromium on PATH: install the Debian package chromium')
  }
  const args = [...quiet, '--disable-component-update', '--disable-sync']
  return chromium.launch({ executablePath, args })
}

/** Opens a page at the address. */
export async function openPage(
  browser: Browser,
  address: string,
  options: BrowserContextOptions = {},
): Promise<WatchedPage> {
  const page = await browser.newPage({ locale: 'en-GB', ...options })
  // It only ends a hang. On a busy machine the dashboard also refreshes less often.
  page.setDefaultTimeout(120_000)
  const errors: string[] = []
  const { origin } = new URL(address)
  page.on('pageerror', (error) => errors.push(String(error)))
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text())
  })
  page.on('request', (request) => {
    const url = request.url()
    if (!url.startsWith(origin) && !url.startsWith('data:')) errors.push(`a request to ${url}`)
  })
  await page.goto(address)
  return { page, errors }
}
