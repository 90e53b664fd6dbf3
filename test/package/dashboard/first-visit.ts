/** What a new user tries: unfolding waiters, finding a peer's process, searching, odd names, and reading the faint text. */
import assert from 'node:assert/strict'
import type { Browser, Page } from 'playwright-core'
import type { Peer } from 'conclave'
import { join, Lock, type App } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'

const ignore = (): void => undefined

/** Returns the texts with a contrast below 4.5 to 1, by the formula of WCAG. It runs in the page. */
const faintTexts = String.raw`(() => {
  const luminance = (color) => color.match(/[\d.]+/g).slice(0, 3).map((part) => part / 255)
    .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4))
    .reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0)
  const backOf = (element) => {
    const color = getComputedStyle(element).backgroundColor
    return color === 'rgba(0, 0, 0, 0)' ? backOf(element.parentElement) : color
  }
  const hasText = (one) => [...one.childNodes].some((node) => node.nodeType === 3 && node.data.trim() !== '')
  return [...document.querySelectorAll('main *')].filter((one) => hasText(one) || one.placeholder).flatMap((one) => {
    const { color } = getComputedStyle(one, one.placeholder ? '::placeholder' : null)
    const [light, dark] = [luminance(color), luminance(backOf(one))].sort((a, b) => b - a)
    const ratio = (light + 0.05) / (dark + 0.05)
    return ratio < 4.5 ? [(one.placeholder || one.textContent.trim()) + ': ' + ratio.toFixed(1)] : []
  })
})()`

export async function checkFirstVisit(
  browser: Browser,
  { peer, address }: { readonly peer: Peer; readonly address: string },
  say: (line: string) => void,
): Promise<void> {
  await using app = await join(peer, '/visit', { id: 'visitor', onError: ignore })
  const { page, errors } = await openPage(browser, `${address}?find=%2Fvisit`)
  await checkFolds(page, peer)
  say('unfolded waiters stay with their lock')
  await checkProcesses(page, peer)
  say('a peer and its processes link to each other')
  await checkNames(page, app, address)
  say('a key is found in spite of a space, and blank names can be told apart')
  await checkSchedules(page, app, address)
  say('stored schedules can be searched, and ordered by their next time')
  await checkLimiter(page, app, address)
  say("a limiter's keys are shortened")
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme })
    await page.goto(address)
    await page.locator('.badge.good').first().waitFor()
    assert.deepEqual(await page.evaluate(faintTexts), [])
  }
  say('all text has a contrast of 4.5 to 1')
  assert.deepEqual(errors, [])
  await page.close()
}

async function checkFolds(page: Page, peer: Peer): Promise<void> {
  await using session = await peer.session()
  const crowd = async (name: string): Promise<void> => {
    for (let at = 0; at < 8; at += 1)
      new Lock(session, `/visit/locks/${name}`, { id: `${name}-${at}` }).acquire().catch(ignore)
    await foldOf(name).getByText('and 2 more').waitFor()
  }
  const foldOf = (name: string) => page.locator('#locks tr', { hasText: name }).locator('details')
  await crowd('beta')
  await foldOf('beta').locator('summary').click()
  // Its row takes the place of the other.
  await crowd('alpha')
  const states = ['alpha', 'beta'].map((name) => foldOf(name).getAttribute('open'))
  assert.deepEqual(await Promise.all(states), [null, ''])
}

async function checkProcesses(page: Page, { id }: Peer): Promise<void> {
  const row = page.locator('#members tr', { hasText: 'visitor' })
  const href = await row.getByRole('link', { name: `peer ${id}` }).getAttribute('href')
  assert.equal(href, `#peer-${id}`)
  await page.locator(`#peer-${id}`).getByRole('link', { name: 'web-1' }).click()
  await page.locator('#members tr', { hasText: 'web-1' }).waitFor()
}

async function checkNames(page: Page, app: App, address: string): Promise<void> {
  await Promise.all(['plain', 'spaced '].map((key) => app.map('codes').set(key, 1)))
  for (const [text, key] of [
    ['plain ', 'plain'],
    ['spaced', 'spaced␣'],
    ['spaced ', 'spaced␣'],
  ] as const) {
    await page.goto(`${address}?find=${encodeURIComponent(text)}`)
    await page.getByRole('link', { name: key, exact: true }).waitFor()
  }
  const held = await Promise.all([' ', '  ', 'a\0', 'a\u2400'].map((name) => app.acquire(name)))
  await page.goto(`${address}?find=%2Fvisit`)
  const links = page.locator('#locks td:first-child a')
  await until('the locks are shown', async () => (await links.count()) === held.length)
  assert.deepEqual(
    new Set(await links.allInnerTexts()),
    new Set(['␣', '␣␣', 'a⟨U+0000⟩', 'a⟨U+2400⟩']),
  )
  await Promise.all(held.map((one) => one.release()))
}

async function checkSchedules(page: Page, app: App, address: string): Promise<void> {
  const [plans, firstMs] = [app.schedules('mails'), Date.now() + 86_400_000]
  const numbers = Array.from({ length: 500 }, (_, at) => at)
  await Promise.all(numbers.map((at) => plans.set(`user-${at}`, new Date(firstMs + at * 60_000))))
  const keys = (): Promise<string[]> => page.locator('#page td:first-child a').allInnerTexts()
  await page.goto(`${address}?plans=%2Fvisit%2Fschedules%2Fmails`)
  await page.getByRole('link', { name: 'Order by next time' }).click()
  await page.getByText('ordered by next time').waitFor()
  assert.deepEqual(
    await keys(),
    numbers.slice(0, 25).map((at) => `user-${at}`),
  )
  await page.getByRole('searchbox').fill('USER-49')
  await page.keyboard.press('Enter')
  await page.waitForURL(/find=USER/)
  const matches = numbers.filter((at) => String(at).startsWith('49'))
  assert.deepEqual(
    await keys(),
    matches.map((at) => `user-${at}`),
  )
}

async function checkLimiter(page: Page, app: App, address: string): Promise<void> {
  await app.limiter('logins', { limit: 5, perMs: 600_000 }).take('ada@example.org')
  await page.goto(`${address}?find=logins`)
  await page.locator('#stores').getByRole('link', { name: 'logins' }).click()
  await page.getByText('ada@exa…').waitFor()
  await page.goto(`${address}?znode=%2Fvisit%2Flimiters%2Flogins%2Fkeys`)
  assert.doesNotMatch(await page.content(), /example\.org/)
}
