/** An operator follows a workflow and its children, signals it, and cancels it. Every name has markup. */
import assert from 'node:assert/strict'
import type { Locator, Page } from 'playwright-core'
import type { App } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { button, confirm, markup, phone, type Visit } from './site.ts'

const secret = 'the-reset-token'
const id = `order-7 ${markup}`
/** No field can hold its line break. */
const approval = `approved\n${markup}`
const dayMs = 86_400_000

function row(page: Page, table: string, text: string): Locator {
  return page.locator(`#${table} tbody tr`, { hasText: text })
}

function badges(page: Page, table: string): Promise<string[]> {
  return page.locator(`#${table} .badge`).allInnerTexts()
}

/** Brings an order to its waits, and returns the list in which its steps note what they do. */
async function startOrder(app: App): Promise<readonly unknown[]> {
  const [orders, parcels] = [app.queue('orders'), app.queue<number>(`parcels ${markup}`)]
  const happened: unknown[] = []
  parcels.work(async ({ data, fatal, sleep }) => {
    if (data === 1) throw fatal(new Error(`no such street ${markup}`))
    if (data === 2) await sleep('customs', dayMs)
    return secret
  })
  orders.work(async (job) => {
    await job.step(`charge ${markup}`, () => secret)
    await job.waitFor('paid', { timeoutMs: dayMs })
    const children = [0, 1, 2].map((data) => ({ data, id: `parcel-${data} ${markup}` }))
    try {
      await Promise.all([
        job.runAll(`ship ${markup}`, parcels, children),
        job
          .sleep(`cool-off ${markup}`, dayMs)
          .then(() => job.step('woke', () => void happened.push('woke'))),
        job
          .waitFor(approval, { timeoutMs: dayMs })
          .then(({ value }) => job.step('note', () => void happened.push(value))),
        job.waitFor('reviewed', { timeoutMs: 2 * dayMs }),
      ])
    } catch (error) {
      await job.step('refund', () => void happened.push('refund'))
      throw error
    }
  })
  await orders.add({ secret }, { id, group: markup })
  await orders.signal(id, 'paid', secret)
  await until('the children are at rest', async () => {
    const { failed, sleeping, running, waiting } = await parcels.counts()
    return failed === 1 && sleeping === 1 && running + waiting === 0
  })
  return happened
}

export async function operateWorkflow(visit: Visit): Promise<void> {
  const { app, address } = await visit.shop()
  const happened = await startOrder(app)
  const page = await visit.open(`${address}?queue=%2Fshop%2Fqueues%2Forders`)

  await page.getByRole('link', { name: id }).click()
  await row(page, 'calls', 'ship').getByText('1 failed · 1 delayed · 1 done').waitFor()
  await page.waitForLoadState()
  assert.deepEqual(await badges(page, 'calls'), [
    'done',
    'done',
    'waiting',
    'waiting',
    'waiting',
    'waiting',
  ])
  assert.deepEqual(await badges(page, 'children'), ['failed', 'delayed', 'done'])
  assert.equal(await page.locator('#waits li').count(), 2)
  assert(!(await page.content()).includes(secret), 'the page has a result or a value')
  await visit.look(page, 'workflow')

  await row(page, 'children', 'parcel-1').getByRole('link').click()
  await page.getByText('A failed child cannot be retried').waitFor()
  assert.equal(await button(page, 'Retry').count(), 0)
  await visit.look(page, 'child')
  await page.locator('.above').getByRole('link').click()
  await button(page.locator('#queue-jobs'), 'Retry').click()
  await confirm(page, 'Retry', 'Retry the failed job parcel-1')
  await page.getByRole('alert').getByText(`only a retry of its parent ${id}`).waitFor()
  await page.locator('#queue-jobs').getByRole('link', { name: 'parcel-1' }).click()
  await page.getByRole('link', { name: id }).click()

  await page.setViewportSize(phone)
  await button(page, 'Run now').click()
  await confirm(page, 'Not now', `ends every sleep that it is in (cool-off ${markup})`)
  await page.getByText('Send a signal').click()
  await page
    .getByRole('combobox', { name: 'Name' })
    .fill((await page.locator('option').first().getAttribute('value')) ?? '')
  await page.getByRole('textbox', { name: 'Value' }).fill('ada')
  await button(page, 'Send signal').click()
  await confirm(page, 'Send signal', 'Value: ada')
  await page.getByText('The value is no JSON').waitFor()
  await page.getByRole('textbox', { name: 'Value' }).fill('"ada"')
  await visit.look(page, 'signal')
  await button(page, 'Send signal').click()
  await confirm(page, 'Send signal', 'Name: approved')
  await row(page, 'calls', 'note').getByText('done').waitFor()
  assert.deepEqual(happened, ['ada'])
  assert.deepEqual(await badges(page, 'signals'), ['taken', 'taken'])
  assert.equal(await page.locator('#waits li').count(), 1)

  await button(page, 'Run now').click()
  await confirm(page, 'Run now', 'cool-off')
  await row(page, 'calls', 'woke').getByText('done').waitFor()
  await button(page, 'Cancel job').click()
  await confirm(page, 'Cancel job', `Cancel the job ${id}?`)
  await page.locator('.badges').getByText('failed').waitFor()
  await row(page, 'calls', 'reviewed').getByText('cancelled').waitFor()
  assert.deepEqual(happened, ['ada', 'woke', 'refund'])
  await visit.look(page, 'cancelled')
}
