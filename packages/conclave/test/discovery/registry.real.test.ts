/** A folder's URL as the ensemble, with real peers. test/simulated/formation/registry has the rules. */
import { pathToFileURL } from 'node:url'
import { open, share } from 'conclave'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

/** Without a port, each peer takes a free one. */
const listen = { host: '127.0.0.1' }
const newUrl = async (): Promise<string> => pathToFileURL(await temporaryFolder()).href

test('a peer in a thread, an inline one and a shared one follow each other on one machine', async () => {
  const options = { ensemble: await newUrl(), listen }
  await using first = await open({ ...options, dir: await temporaryFolder() })
  await (await first.session()).create('/kept')
  await using second = await open({ ...options, dir: await temporaryFolder(), thread: 'inline' })
  const session = await second.session({ sessionTimeoutMs: 40_000 })
  await first.close()
  await session.create('/kept/too')
  await second.close()
  await using third = await share({ ...options, dir: await temporaryFolder() })

  expect(await (await third.session()).exists('/kept/too')).toBeTruthy()
})

test.each(['its own', 'an empty'])(
  'a standalone peer moves to its bucket by one stop, on %s directory',
  async (which) => {
    const [url, dir] = [await newUrl(), await temporaryFolder()]
    await using alone = await open({ dir, ensemble: 'standalone', backup: url })
    const { stat } = await (await alone.session()).create('/kept')
    await alone.close()
    const options = { ensemble: url, backup: url, listen }
    await using moved = await open({
      ...options,
      dir: which === 'its own' ? dir : await temporaryFolder(),
    })
    await moved.ready()
    await using added = await open({ ...options, dir: await temporaryFolder() })
    const later = await (await added.session()).create('/kept/later')

    expect(later.stat.czxid).toBeGreaterThan(stat.czxid)
    expect(added.status().ensembleId).toBe(moved.status().ensembleId)
  },
)

test.each([
  ['belongs to another service', '', 'use another directory'],
  ['is missing', '/missing', 'does not exist'],
])('a standalone directory stays usable after a bucket that %s', async (_, suffix, reason) => {
  const [url, dir] = [await newUrl(), await temporaryFolder()]
  await using service = await open({ ensemble: url, listen, dir: await temporaryFolder() })
  await service.session()
  await using alone = await open({ dir, ensemble: 'standalone' })
  await (await alone.session()).create('/kept')
  await alone.close()

  await using script = await open({ ensemble: url + suffix, listen, dir })
  await expect.poll(() => JSON.stringify(script.status()), { timeout: 20_000 }).toContain(reason)
  await script.close()

  await using again = await open({ dir, ensemble: 'standalone' })
  expect(await (await again.session()).exists('/kept')).toBeTruthy()
})
