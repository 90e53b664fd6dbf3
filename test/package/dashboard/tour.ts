/** A tour of all pages, on three peers with a service. */
import assert from 'node:assert/strict'
import type { Browser, Page } from 'playwright-core'
import type { Peer, Session } from 'conclave'
import { Group, Lock, type App } from 'conclave/recipes'
import { sleep, until } from '../../support/processes/waiting.ts'
import { openPage } from './browser.ts'
import { checkEveryday } from './everyday.ts'
import { checkFirstVisit } from './first-visit.ts'
import { checkJobs } from './jobs.ts'
import { checkKilledVoter } from './killed-voter.ts'
import { startEnsemble, startMails, startShop } from './lively-ensemble.ts'
import { checkQueues } from './queues.ts'
import { confirm } from './site.ts'
import { desktop, phone } from './site.ts'

const sessionCount = 1_000
const znodeCount = 10_000
const hostile = '<img src=x onerror=alert(1)>\u202e\u0007'

function say(line: string): void {
  console.log(line)
}

async function textOf(page: Page, selector: string): Promise<string> {
  return (await page.locator(selector).first().textContent()) ?? ''
}

/** Adds members, locks and other znodes. */
async function fill(peers: readonly Peer[]): Promise<void> {
  const open = (peer: Peer): Promise<Session> => peer.session({ sessionTimeoutMs: 60_000 })
  for (let from = 0; from < sessionCount; from += 100) {
    const sessions = await Promise.all(
      Array.from({ length: 100 }, (_, at) => open(peers[at % peers.length] as Peer)),
    )
    await Promise.all(
      sessions.map(async (session, at) => {
        const name = `worker-${from + at}`
        await new Group(session, '/crowd/members').join({ name })
        await new Lock(session, `/crowd/locks/item-${from + at}`, { id: name }).acquire()
      }),
    )
  }
  const session = await open(peers[0] as Peer)
  await session.create('/data', hostile)
  for (let from = 0; from < znodeCount - 4 * sessionCount; from += 500) {
    const txn = session.txn()
    for (let at = from; at < from + 500; at += 1) txn.create(`/data/${at}`, `value ${at}`)
    await txn.commit()
  }
}

/** Checks that a page fits, has no errors, and asks no other host. */
async function checkPage(browser: Browser, address: string): Promise<void> {
  for (const viewport of [phone, desktop]) {
    const { page, errors } = await openPage(browser, address, { viewport })
    await page.waitForResponse((response) => response.url().includes('part=main'))
    const width = await page.evaluate('document.documentElement.scrollWidth')
    assert.equal(width, viewport.width, `${address} scrolls sideways`)
    assert.deepEqual(errors, [])
    await page.close()
  }
}

/** Changes a znode in the browser, with the keyboard. */
async function checkChanges(browser: Browser, address: string, session: Session): Promise<void> {
  await session.create('/note', 'first\r')
  const { page, errors } = await openPage(browser, `${address}?znode=%2Fnote`)
  assert.equal(await page.locator('textarea[aria-label="Value"]').count(), 0, 'a browser drops \\r')
  await session.set('/note', '\nfirst')
  await page.reload()
  const value = page.getByLabel('Value').first()
  assert.equal(await value.inputValue(), '\nfirst')
  await value.fill('second, ä€😀')
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').getByText('The old value is not kept').waitFor()
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  const read = async (): Promise<string> =>
    new TextDecoder().decode((await session.get('/note')).data)
  await until('the browser changes a znode', async () => (await read()) === 'second, ä€😀')
  await page.locator('output', { hasText: /^$/ }).first().waitFor({ state: 'attached' })
  await page.getByLabel('Value').first().fill('third')
  await session.set('/note', 'of somebody else')
  await page.getByRole('button', { name: 'Save' }).click()
  await confirm(page, 'Save', 'Replace the value of /note?')
  await page.getByText('Somebody else has changed this znode').waitFor()
  assert.equal(await read(), 'of somebody else')
  // The browser reports the refusal itself.
  assert.equal(errors.filter((error) => !error.includes('409')).length, 0)
  await page.close()
}

/**
 * Prints when the first screen is there. On a busy machine that is mostly waiting, so it also prints the computing time of
 * this process, with all three peers, and of the page.
 */
async function measure(browser: Browser, address: string, session: Session): Promise<void> {
  for (let run = 0; run < 5; run += 1) {
    // A change makes the page read the whole tree again.
    await session.set('/data', String(run))
    await sleep(1_100)
    const page = await browser.newPage({ viewport: desktop })
    const devtools = await page.context().newCDPSession(page)
    await devtools.send('Performance.enable', { timeDomain: 'threadTicks' })
    const before = process.cpuUsage()
    await page.goto(address)
    const paint = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime ?? 0"
    const { user, system } = process.cpuUsage(before)
    // The policy of the pages forbids what `waitForFunction` does.
    let paintMs = 0
    await until(
      'the page is painted',
      async () => (paintMs = Number(await page.evaluate(paint))) > 0,
    )
    const { metrics } = await devtools.send('Performance.getMetrics')
    const taskMs = 1_000 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? 0)
    const answerMs = Number(
      await page.evaluate("performance.getEntriesByType('navigation')[0].responseEnd"),
    )
    const computing = `${Math.round((user + system) / 1_000)} ms here, ${Math.round(taskMs)} ms in the page`
    say(
      `first screen: ${Math.round(paintMs)} ms, its HTML: ${Math.round(answerMs)} ms, computing: ${computing}`,
    )
    await page.close()
  }
}

/** Takes the pictures of the manual. */
async function takePictures(page: Page, address: string, folder: string): Promise<void> {
  const take = async (name: string, last: string): Promise<void> => {
    const { y = 0, height = 0 } = (await page.locator(last).boundingBox()) ?? {}
    const clip = { x: 0, y: 0, width: desktop.width, height: Math.ceil(y + height + 20) }
    await page.screenshot({ path: `${folder}/${name}.png`, clip, fullPage: true })
  }
  await page.getByText('the price list').waitFor()
  await page.locator('#queues').getByText('a second').waitFor()
  await take('dashboard', '#queues')
  await page.goto(`${address}?queue=%2Fshop%2Fqueues%2Fmails`)
  await take('dashboard-queue', '#queue-jobs tbody tr:nth-child(3)')
  await page.goto(address)
}

export async function tour(
  browser: Browser,
  options: { readonly pictures?: string; readonly measure?: boolean },
): Promise<void> {
  await using ensemble = await startEnsemble({ writable: true })
  const { peers, address } = ensemble
  const [first] = peers as [Peer]
  const leader = peers.find((peer) => peer.role === 'leader')
  const apps = await startShop(peers)
  await using ends = new AsyncDisposableStack()
  ends.defer(async () => {
    await Promise.allSettled(apps.map((app) => app.close({ timeoutMs: 500 })))
  })
  await leader?.handOver()
  const session = await first.session()
  const { page, errors } = await openPage(browser, address, { viewport: desktop })
  ends.use(page)
  assert.match(
    await textOf(page, 'h1'),
    /3 of 3 voters, peer \d leads since \d\d:\d\d UTC[-+:\d]*, one may fail/,
  )
  const held = await new Lock(session, '/shop/locks/new', { id: 'me' }).acquire()
  await page.getByRole('link', { name: 'new', exact: true }).waitFor()
  await held.release()
  await page.getByRole('link', { name: 'new', exact: true }).waitFor({ state: 'detached' })
  say('a new lock appears without a reload, and disappears')
  if (options.pictures !== undefined) {
    const mails = await startMails(apps[3] as App)
    await takePictures(page, address, options.pictures)
    await mails[Symbol.asyncDispose]()
  }
  await checkChanges(browser, address, session)
  say('a value is changed with the keyboard, and never over that of somebody else')
  await checkJobs(browser, { peer: first, address }, (one) => checkPage(browser, one), say)
  await checkQueues(browser, { peer: first, address }, (one) => checkPage(browser, one), say)
  await checkEveryday(browser, { peer: first, address }, (one) => checkPage(browser, one), say)
  await checkFirstVisit(browser, { peer: first, address }, say)
  await checkKilledVoter(browser)
  say('a killed voter is shown as gone')
  await fill(peers)
  say(`with ${znodeCount} znodes and ${sessionCount} sessions:`)
  if (options.measure === true) await measure(browser, address, session)
  for (const query of [
    '',
    '?find=worker-77',
    '?znode=%2Fdata',
    '?znode=%2Fdata&page=3',
    '?znode=%2Fno',
  ]) {
    await checkPage(browser, address + query)
  }
  say('all pages fit a phone, have no errors, and ask no other host')
  await Promise.all(apps.slice(1, 3).map((app) => app.close()))
  await Promise.all(peers.slice(1).map((peer) => peer.close({ timeoutMs: 500 })))
  await page.getByText('No quorum: peers 2 and 3 do not answer').waitFor()
  say('without a quorum, the page names the missing voters')
  assert.deepEqual(errors, [])
}
