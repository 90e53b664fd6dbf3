/** An operator finds the group that floods a queue, limits, pauses and clears it. Every name has markup. */
import assert from 'node:assert/strict'
import type { Locator, Page } from 'playwright-core'
import type { Queue } from 'conclave/recipes'
import { until } from '../../support/processes/waiting.ts'
import { button, confirm, mailsQuery, markup, phone, type Visit } from './site.ts'

/** A browser would change its line break in a field. */
const [flood, broken, idle] = [`acme ${markup}\n&group=1`, `"'></td>${markup}`, `idle ${markup}`]

export async function operateGroups(visit: Visit): Promise<void> {
  const { app, address } = await visit.shop()
  const mails = app.queue('mails', { perGroup: { maxRunning: 2 } })
  const add = (group: string, length: number): Promise<unknown> =>
    mails.addAll(Array.from({ length }, (_, data) => ({ data, group })))
  await add(broken, 40)
  await add('globex', 3)
  const worker = mails.work(({ data, fatal }) => fatal(new Error(`no mailbox ${String(data)}`)))
  await until('the jobs have failed', async () => (await mails.counts()).failed === 43)
  await worker.stop()
  await add(flood, 1_200)
  for (let at = 0; at < 6; at += 1) await add(`shop-${at}`, 20 - at)
  await mails.pause({ group: idle })
  await mails.setLimits({ rate: { limit: 50, windowMs: 1_000 } }, { group: 'shop-0' })
  const page = await visit.open(address + mailsQuery)
  const row = (text: string): Locator => page.locator('#groups tbody tr', { hasText: text })

  await row('acme').getByText('the oldest for').waitFor()
  assert.match(
    await page.locator('#groups tbody tr').first().innerText(),
    /acme.*2 at a time.*1,200/s,
  )
  await row('shop-0').getByText('50 in 1 s').waitFor()
  await page.locator('#errors').getByText('An example').waitFor()
  await visit.look(page, 'groups')

  // The mouse stays in the list, which then stands still, but for the row that was changed.
  await button(row('acme'), 'Pause').click()
  await button(row('acme'), 'Resume').waitFor()
  assert.deepEqual(
    [(await mails.counts({ group: flood })).isPaused, (await mails.counts()).isPaused],
    [true, false],
  )
  await button(row('</td>'), 'Retry failed').click()
  await confirm(page, 'Retry failed', `Retry 40 failed jobs of the group ${broken}`)
  await page.getByText('40 jobs are retried.').waitFor()
  assert.equal((await mails.counts()).failed, 3)

  await page.getByRole('link', { name: '2 paused' }).click()
  await button(row('idle'), 'Resume').click()
  await page.getByText(`The group ${idle} is resumed.`).waitFor()
  assert.equal((await mails.counts({ group: idle })).isPaused, false)

  await page.setViewportSize(phone)
  await row('acme').getByRole('link', { name: 'Limits' }).click()
  await operateFlood(visit, page, mails)
}

/** On the page of the group. */
async function operateFlood(visit: Visit, page: Page, mails: Queue): Promise<void> {
  await page.getByRole('link', { name: '1,200 waiting' }).waitFor()
  await page.getByLabel('Jobs at a time').fill('0')
  await button(page, 'Set limits').click()
  await page.locator('output', { hasText: 'maxRunning' }).waitFor()
  await page.getByLabel('Jobs at a time').fill('4')
  await page.getByLabel('Starts').fill('30')
  await page.getByLabel('in seconds').fill('60')
  await button(page, 'Set limits').click()
  await page.getByRole('heading', { name: 'Own limits 4 at a time · 30 in 1 min' }).waitFor()
  assert.deepEqual((await mails.counts({ group: flood })).limits, {
    maxRunning: 4,
    rate: { limit: 30, windowMs: 60_000 },
  })
  await visit.look(page, 'group')
  await button(page, 'Return to perGroup').click()
  await confirm(page, 'Return to perGroup', '4 at a time · 30 in 1 min')
  await page.getByRole('heading', { name: 'Limits of perGroup 2 at a time' }).waitFor()

  await page.getByRole('link', { name: 'Next →' }).click()
  await page.getByText('Page 2').waitFor()
  assert.equal(await page.locator('#queue-jobs tbody tr').count(), 25)
  assert.equal(
    await page
      .locator('#queue-jobs')
      .getByText(/^group /)
      .count(),
    0,
  )
  await button(page, 'Clear waiting').click()
  await page.getByRole('dialog').getByText('Remove 1,200 waiting jobs').waitFor()
  // Long enough after the count for the time that the request takes.
  await page.waitForTimeout(1_500)
  await mails.add(0, { group: flood })
  await confirm(page, 'Clear waiting', 'deleted for good')
  await page.getByRole('link', { name: '1 waiting', exact: true }).waitFor()
  assert.equal((await mails.counts()).waiting, 1 + 40 + 105)
}
