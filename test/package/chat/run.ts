/** Starts examples/chat as its README does, and uses it in Chromium: one window for each replica. */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import type { Page } from 'playwright-core'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { openPage, startBrowser } from '../dashboard/browser.ts'

const { screenshot } = parseArgs({ options: { screenshot: { type: 'string' } } }).values
const patienceMs = 120_000
const markup = '<img src=x onerror="document.title=1"><b>bold</b>'

async function type(page: Page, text: string): Promise<void> {
  await page.fill('input', text)
  await page.press('input', 'Enter')
}

async function untilShown(page: Page, list: string, lines: readonly string[]): Promise<void> {
  const holds = async (): Promise<boolean> =>
    (await page.locator(`${list} li`).allTextContents()).join('\n') === lines.join('\n')
  await until(`${list} shows ${lines.join(', ')}`, holds, patienceMs)
}

const chat = new ServiceProcess({ command: ['npm', 'run', 'chat'], channel: 'text', isGroup: true })
try {
  await using browser = await startBrowser()
  const replicas = (): RegExpExecArray[] => [...chat.text.matchAll(/(http:\S+) \(process (\d+)\)/g)]
  await until('three replicas listen', () => replicas().length === 3, patienceMs)
  const names = ['<i>Cy</i>', 'Ada', 'Bo']
  const windows = await Promise.all(replicas().map(([, url = '']) => openPage(browser, url)))
  const pages = windows.map(({ page }) => page)
  const [cy, ada, bo] = pages as [Page, Page, Page]
  for (const [at, page] of pages.entries()) await type(page, names[at] ?? '')
  for (const page of pages) await untilShown(page, '#present', names)

  await type(cy, markup)
  const said = [`<i>Cy</i> ${markup}`]
  for (const page of pages) await untilShown(page, '#messages', said)
  assert.equal(await ada.locator('li img, li i, li b b').count(), 0)
  assert.deepEqual(
    windows.flatMap(({ errors }) => errors),
    [],
  )

  // All at once, so that the speed of the machine does not decide.
  await bo.evaluate(`for (let count = 0; count < 20; count += 1) {
    document.querySelector('input').value = 'again'
    document.querySelector('form').requestSubmit()
  }`)
  await bo.getByText('Too many messages').waitFor({ timeout: patienceMs })
  said.push(...Array.from({ length: 5 }, () => 'Bo again'))
  for (const page of pages) await untilShown(page, '#messages', said)
  if (screenshot !== undefined) await bo.screenshot({ path: screenshot })

  // The window closes after its replica, so only the end of the session can tell the others.
  process.kill(Number(replicas()[2]?.[2]), 'SIGKILL')
  await bo.close()
  await untilShown(cy, '#present', names.slice(0, 2))
  await type(ada, 'still here')
  await untilShown(cy, '#messages', [...said, 'Ada still here'])
  await cy.close()
  await untilShown(ada, '#present', ['Ada'])
  console.log(
    'chat: messages, markup as text, the rate limit, and presence after kill -9 are right',
  )
} catch (error) {
  console.log(chat.text)
  throw error
} finally {
  chat.signal('SIGINT')
  await chat.ended
}
