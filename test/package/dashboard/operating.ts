/** What an operator does with queues and locks, with a mouse and with the habits of a person. */
import assert from 'node:assert/strict'
import type { Locator, Page } from 'playwright-core'
import { sleep, until } from '../../support/processes/waiting.ts'
import {
  addFailed,
  button,
  confirm,
  desktop,
  mailsQuery,
  refreshed,
  rowOf,
  type Visit,
} from './site.ts'

const refusal = (): Error => new Error('the provider has refused it')

/** Returns a function that clicks where the element is now, whatever is there later. */
async function pointAt(page: Page, element: Locator): Promise<() => Promise<void>> {
  await element.hover()
  const { x = 0, y = 0, width = 0, height = 0 } = (await element.boundingBox()) ?? {}
  return () => page.mouse.click(x + width / 2, y + height / 2)
}

async function clickTwice(page: Page, element: Locator): Promise<void> {
  const click = await pointAt(page, element)
  await Promise.all([click(), sleep(400).then(click)])
}

function idsOn(page: Page): Promise<string[]> {
  return page.locator('#queue-jobs td:first-child strong').allInnerTexts()
}

export async function removeOne(visit: Visit): Promise<void> {
  const { mails, address } = await visit.shop()
  await addFailed(mails, 8, (serial) => (serial === 5 ? new TypeError('no template') : refusal()))
  const page = await visit.open(address + mailsQuery)
  const dialog = page.getByRole('dialog')
  const stored = async (): Promise<string> =>
    (await mails.list()).jobs.map(({ id, state }) => id.slice(5) + state.charAt(0)).join(' ')
  const colorOf = (name: string): Promise<unknown> =>
    page.evaluate(`getComputedStyle(document.querySelector('[data-own*=${name}] button')).color`)
  assert.notEqual(await colorOf('removeJob'), await colorOf('retryJob'))

  await clickTwice(page, button(rowOf(page, 'mail-7'), 'Remove'))
  await dialog.getByText('Remove the failed job mail-7?').waitFor()
  await visit.look(page, 'confirmation')
  await button(dialog, 'Not now').click()
  await clickTwice(page, button(rowOf(page, 'mail-6'), 'Remove'))
  await clickTwice(page, button(dialog, 'Remove'))
  await page.getByText('Job mail-6 is removed.').waitFor()
  assert.equal(await stored(), '0f 1f 2f 3f 4f 5f 7f')

  // The colleague's retry also takes a row from the table of errors, which is above the list.
  const click = await pointAt(page, button(rowOf(page, 'mail-4'), 'Remove'))
  await mails.retry('mail-5')
  await page.getByRole('link', { name: '1 waiting' }).waitFor()
  await click()
  await dialog.getByText('Remove the failed job mail-4?').waitFor()
  await button(dialog, 'Remove').click()
  await page.getByText('Job mail-4 is removed.').waitFor()
  await clickTwice(page, button(rowOf(page, 'mail-2'), 'Retry'))
  await confirm(page, 'Retry', 'Retry the failed job mail-2?')
  await page.getByText('Job mail-2 is retried.').waitFor()
  assert.equal(await stored(), '0f 1f 3f 7f 5w 2w')

  await button(rowOf(page, 'mail-1'), 'Remove').click()
  await mails.retry('mail-1')
  await button(dialog, 'Remove').click()
  await page.getByRole('alert').getByText('Job mail-1 is no longer failed').waitFor()
  await page.mouse.move(0, 0)
  await until('the list is current', async () => (await idsOn(page)).length === 3)
  assert.equal(await stored(), '0f 3f 7f 5w 2w 1w')
}

export async function groupErrors(visit: Visit): Promise<void> {
  const { mails, address } = await visit.shop()
  await addFailed(mails, 300, (serial) =>
    serial % 3 === 0 ? refusal() : new Error(`550 no mailbox user${serial}@example.com`),
  )
  const page = await visit.open(`${address}?find=mail-123`)
  await page.locator('#keys').getByRole('link', { name: 'mail-123' }).click()
  await page.locator('#job').getByText('the provider has refused it').waitFor()
  await page.getByRole('link', { name: 'mails' }).click()
  for (const [id, text] of [
    ['mail-1234', 'No job has the id “mail-1234”'],
    [' mail-7', 'user7@example.com'],
  ] as const) {
    await page.getByRole('searchbox').fill(id)
    await page.keyboard.press('Enter')
    await page.locator('#queue-jobs').getByText(text).waitFor()
  }

  await page.getByRole('link', { name: '300 failed' }).click()
  await page.getByRole('heading', { name: 'Failed jobs' }).waitFor()
  await visit.look(page, 'errors')
  const counts = page.locator('#errors td[data-label="Failed"]')
  assert.deepEqual(await counts.allInnerTexts(), ['200', '100'])
  await counts.getByRole('link', { name: '100' }).click()
  await page.getByRole('heading', { name: 'Failed jobs with one kind of error' }).waitFor()
  assert.deepEqual((await idsOn(page)).slice(0, 2), ['mail-297', 'mail-294'])
  await button(page.locator('#errors tr', { hasText: 'provider' }), 'Retry these').click()
  await button(page.getByRole('dialog'), 'Retry these').click()
  await page.getByText('100 jobs are retried.').waitFor()
  assert.deepEqual(
    (await mails.errors()).map(({ failed }) => failed),
    [200],
  )
  await button(page, 'Retry all').click()
  await button(page.getByRole('dialog'), 'Retry all').click()
  await page.getByRole('link', { name: '300 waiting' }).waitFor()
}

export async function stayOnPage(visit: Visit): Promise<void> {
  const { app, mails, address } = await visit.shop()
  await addFailed(mails, 300, refusal)
  const page = await visit.open(address + mailsQuery)
  for (let number = 2; number <= 9; number += 1) {
    await page.getByRole('link', { name: 'Next →' }).click()
    await page.getByText(`Page ${number}`).waitFor()
  }
  assert.equal((await idsOn(page))[0], 'mail-99')

  await button(rowOf(page, 'mail-97'), 'Retry').click()
  await confirm(page, 'Retry', 'mail-97')
  await page.getByText('Job mail-97 is retried.').waitFor()
  await page.mouse.move(0, 0)
  await rowOf(page, 'mail-97').waitFor({ state: 'detached' })
  await page.getByText('Page 9').waitFor()
  assert.deepEqual((await idsOn(page)).slice(0, 3), ['mail-99', 'mail-98', 'mail-96'])
  await button(rowOf(page, 'mail-96'), 'Retry').click()
  await confirm(page, 'Retry', 'mail-96')
  await page.getByRole('link', { name: 'Show it' }).click()
  await page.locator('#job').getByText('waiting').waitFor()
  await page.goBack()
  await page.getByRole('link', { name: '← Previous' }).click()
  await page.getByText('Page 8').waitFor()
  assert.equal((await idsOn(page))[0], 'mail-124')

  const orders = app.queue('orders')
  await orders.add(0)
  await page.mouse.move(0, 0)
  await page.goto(`${address}?queue=%2Fshop%2Fqueues%2Forders`)
  orders.work(({ fatal }) => Promise.reject(fatal(refusal())))
  await page.getByRole('link', { name: '1 failed' }).waitFor()
  await page.getByRole('heading', { name: 'Waiting jobs' }).waitFor()
}

export async function showThroughput(visit: Visit): Promise<void> {
  const { mails, address } = await visit.shop()
  await mails.addAll(Array.from({ length: 3_000 }, (_, data) => ({ data })))
  const page = await visit.open(address + mailsQuery)
  await page.locator('#left').getByText('no worker').waitFor()

  const { promise: mayEnd, resolve } = Promise.withResolvers<undefined>()
  mails.work(() => Promise.race([sleep(200), mayEnd]))

  await page.locator('#rate dd', { hasText: /^\s*[1-9]\d/ }).waitFor()
  await page.locator('#left dd', { hasText: /\d (s|min)\s+for [\d,]+ waiting jobs/ }).waitFor()
  await page.locator('.activity rect.busy').first().waitFor()
  assert.equal(await page.locator('.activity rect').count(), 60)
  assert.equal(await page.getByText('0 done').count(), 0)
  await visit.look(page, 'throughput')
  await page.goto(address)
  await page
    .locator('#queues')
    .getByText(/a second, .* left/)
    .waitFor()
  resolve(undefined)
  await page.goto(address + mailsQuery)
  await page.locator('#done dd', { hasText: '3,000' }).waitFor()
}

export async function showGrowth(visit: Visit): Promise<void> {
  const { mails, address } = await visit.shop()
  await mails.addAll(Array.from({ length: 500 }, (_, data) => ({ data })))
  mails.work(() => Promise.all([sleep(200), mails.addAll([{ data: 1 }, { data: 2 }])]))
  const page = await visit.open(address + mailsQuery)

  await page.locator('#left dd', { hasText: /–\s+the backlog grows by [\d.]+ a second/ }).waitFor()
}

export async function readError(visit: Visit): Promise<void> {
  const { mails, address } = await visit.shop()
  const text = `the provider has answered <b>${'{"code":"E_QUOTA","hint":"slow down"}, '.repeat(30)}`
  await addFailed(mails, 3, () => new Error(text))
  const page = await visit.open(address + mailsQuery)
  const row = rowOf(page, 'mail-1')
  const heightOf = async (): Promise<number> => (await row.boundingBox())?.height ?? NaN
  const cells = await row.locator('td').all()
  const widths = await Promise.all(cells.map(async (one) => (await one.boundingBox())?.width ?? 0))

  assert.equal(Math.max(...widths), widths[2])
  assert((widths[2] ?? 0) > desktop.width / 3, `the error is ${widths[2]} px wide`)
  const folded = await heightOf()
  assert(folded < 120, `the row is ${folded} px high`)
  await row.locator('summary').click()
  await row.getByText(/at .*dashboard\/operating\.ts:\d+/).waitFor()
  assert((await heightOf()) > 2 * folded)
  await page.mouse.move(0, 0)
  await mails.remove('mail-2')
  await rowOf(page, 'mail-2').waitFor({ state: 'detached' })
  assert(await row.locator('pre').isVisible(), 'the error stays unfolded when its row moves')
  assert.equal(await page.locator('main b').count(), 0)
  await visit.look(page, 'error')
}

export async function showStates(visit: Visit): Promise<void> {
  const { app, mails, address } = await visit.shop()
  await addFailed(mails, 2, refusal)
  await mails.pause()
  const [videos, hooks] = [app.queue('videos', { maxBytes: 100_000 }), app.queue('hooks')]
  await videos.add('x'.repeat(96_000))
  await videos.pause()
  await hooks.addAll([1, 2, 3].map((data) => ({ data })))
  hooks.work(() => Promise.reject(refusal()), { retry: { attempts: 2, backoffMs: 3_600_000 } })
  const page = await visit.open(address)
  await page.getByText('3 retrying').waitFor()
  await visit.look(page, 'states')

  for (const [name, badges] of [
    ['videos', ['full', 'paused']],
    ['mails', ['paused', 'failed jobs']],
    ['hooks', ['3 retrying']],
  ] as const) {
    await page.goto(address)
    const row = page.locator('#queues tr', { hasText: name })
    await row.waitFor()
    assert.deepEqual(await row.locator('.badge').allInnerTexts(), badges)
    await row.getByRole('link').click()
    await page.locator('.badges').waitFor()
    assert.deepEqual(await page.locator('.badges .badge').allInnerTexts(), badges)
  }
  await page.locator('#errors td[data-label="Retrying"]').getByRole('link', { name: '3' }).click()
  await page.locator('#queue-jobs .badge', { hasText: 'delayed' }).nth(2).waitFor()
}

/** Takes the minute after which a backlog is unattended. */
export async function growAges(visit: Visit): Promise<void> {
  const { peer, mails, address } = await visit.shop()
  await mails.add(0)
  const page = await visit.open(address)
  await refreshed(page)
  const zxid = peer.lastApplied

  const row = page.locator('#queues tr', { hasText: 'mails' })
  await row.getByText(/the oldest for (\d\d s|\d+ min)/).waitFor()
  await row.getByText('no worker').waitFor()
  assert.equal(peer.lastApplied, zxid, 'nothing was written meanwhile')
}

export async function followLock(visit: Visit): Promise<void> {
  const { peer, app, address } = await visit.shop()
  const held = await app.acquire('invoice/7')
  const page = await visit.open(address)
  for (const id of ['web-2', 'worker-1']) {
    const other = await visit.member(peer, id)
    other.acquire('invoice/7').catch(() => undefined)
    await page.locator('#locks').getByText(id).waitFor()
  }

  await page.getByRole('link', { name: 'invoice/7' }).click()

  await page.getByText('2 waiters').waitFor()
  const rows = await page.locator('tbody tr').allInnerTexts()
  assert.match(rows.join(), /^web-1.*holds.*web-2.*waits no\. 1.*worker-1.*waits no\. 2/s)
  await visit.look(page, 'lock')
  await held.release()
  await page.locator('tr', { hasText: 'web-2' }).getByText('holds').waitFor()
}

export async function pauseOnce(visit: Visit): Promise<void> {
  const { app, mails, address } = await visit.shop()
  await mails.add(0)
  const job = app.schedule('report', '@yearly', () => undefined)
  await job.resume()
  const page = await visit.open(address)

  for (const query of [mailsQuery, '?job=%2Fshop%2Fjobs%2Freport']) {
    await page.goto(address + query)
    await clickTwice(page, button(page, 'Pause'))
    await button(page, 'Resume').waitFor()
    await refreshed(page)
  }

  assert.equal((await mails.counts()).isPaused, true)
  assert.equal(await job.nextRun({ read: 'linearizable' }), undefined)
}
