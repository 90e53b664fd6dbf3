/** A page whose replica hangs. */
import assert from 'node:assert/strict'
import type { Visit } from './site.ts'

export async function checkOldPages(visit: Visit): Promise<void> {
  const { address } = await visit.shop()
  const page = await visit.open(address)
  const filterOfMain = () =>
    page.evaluate('getComputedStyle(document.querySelector("main")).filter')
  assert.equal(await filterOfMain(), 'none')

  await page.route('**/*part=main*', () => undefined)
  await page.getByText(/Not up to date since .*, [6-9] s ago: no answer yet/).waitFor()
  await page.getByText(/Not up to date since .*, 1\d s ago/).waitFor()
  assert.equal(await filterOfMain(), 'grayscale(1)')
  assert.match(await page.title(), /^Not up to date/)
  await visit.look(page, 'old')

  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.locator('#lost').waitFor({ state: 'hidden' })
  assert.equal(await filterOfMain(), 'none')
}
