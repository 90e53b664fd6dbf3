/** Every page says how old its reading is, once that is more than a few seconds. */
import type { Peer, Session } from 'conclave'
import { dashboard } from '@conclave/dashboard'
import { join } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { sleep } from '../../../test/support/processes/waiting.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

/** Returns a peer whose first scan of the whole tree stalls, as during an election. */
function stalling(peer: Peer, stallMs: number): Peer {
  let hasStalled = false
  const session = async (...options: Parameters<Peer['session']>): Promise<Session> => {
    const real = await peer.session(...options)
    const scan = real.scan.bind(real)
    return Object.assign(real, {
      async *scan(...given: Parameters<Session['scan']>) {
        yield* scan(...given)
        if (hasStalled || given[1]?.depth !== 'subtree') return
        hasStalled = true
        await sleep(stallMs)
      },
    })
  }
  return new Proxy(peer, {
    get(target, key) {
      const value: unknown = key === 'session' ? session : Reflect.get(target, key)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}

test('after a slow reading, the overview and the page of a lock show its age', async () => {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  await using app = await join(peer, '/shop', { id: 'former-holder' })
  const held = await app.acquire('invoice')
  const pages = dashboard(stalling(peer, 3_000), { authorize: () => true })
  const textOf = async (query: string): Promise<string> => {
    const page = await pages.fetch(new Request(`http://here/?part=main${query}`))
    return (await page.text()).replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ')
  }
  await textOf('')
  await held.release()
  await sleep(2_100)

  for (const query of ['', '&lock=/shop/locks/invoice'])
    expect(await textOf(query)).toMatch(/The lists below are [\d.]+ s old.*former-holder/)
})
