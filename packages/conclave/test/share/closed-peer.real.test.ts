/** What becomes of a lock whose callback outlasts `close()` of a shared peer that runs elsewhere. */
import { share } from 'conclave'
import { join } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

const ignore = (): undefined => undefined

test.each([
  ['after the session timeout if the callback hangs', 3_000, false],
  ['when the callback ends', 60_000, true],
])('a closed shared peer frees its lock %s', async (_, sessionTimeoutMs, ends) => {
  const options = { dir: await temporaryFolder(), ensemble: 'standalone' }
  await using staying = await join(options, '/shop')
  const peer = await share(options)
  const app = await join(peer, '/shop', { sessionTimeoutMs, onError: ignore })
  const end = await new Promise<() => void>((onLocked) => {
    app.lock('a', () => new Promise<void>((resolve) => onLocked(resolve))).catch(ignore)
  })
  await expect(app.close({ timeoutMs: 10 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await peer.close()
  if (ends) end()

  expect(await staying.lock('a', () => 'locked', { timeoutMs: 50_000 })).toBe('locked')
  end()
})
