/** The card of a voter that has crashed, and has therefore lost its vote. */
import assert from 'node:assert/strict'
import type { Browser } from 'playwright-core'
import { dashboard } from 'conclave/dashboard'
import { ensemble } from 'conclave/testing'

export async function checkKilledVoter(browser: Browser): Promise<void> {
  await using group = await ensemble({ peers: 2, bucket: true })
  const peer = group.peer(1)
  group.crash(2)
  await group.until(() => peer.status().members.some(({ role }) => role === 'observer'))
  const answer = await dashboard(peer, { authorize: () => true }).fetch(new Request('http://here/'))
  const page = await browser.newPage({ javaScriptEnabled: false })
  await page.setContent(await answer.text())

  const card = await page.locator('#peer-2').innerText()
  assert.match(card, /a voter that is gone/)
  assert.doesNotMatch(card, /observ/i)
  await page.close()
}
