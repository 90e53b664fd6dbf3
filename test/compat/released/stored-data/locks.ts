/** Samples of the folder of an app's locks, before and after its switch to the lock table. */
import assert from 'node:assert/strict'
import type { Session } from 'conclave'
import { isAtLeast } from '../../../support/releases.ts'
import { eventually, sample } from './sample.ts'

const folder = '/till/locks'

async function hasMarks(session: Session): Promise<boolean> {
  const [{ data }, { acl }] = [await session.get(folder), await session.getAcl(folder)]
  const isSealed = acl.every(({ permissions }) => !permissions.includes('c'))
  assert.equal(
    Buffer.from(data).toString(),
    isSealed ? 'The locks of this app are in the lock table.' : '',
  )
  return isSealed
}

export const lockSamples = {
  'a lock that was held at the end': sample({
    since: '0.1.0',
    async write({ joinUntilEnd, session }) {
      const app = await joinUntilEnd('/till')
      const token = await new Promise<bigint>((resolve) => {
        const hold = (held: { readonly token: bigint }): Promise<void> =>
          new Promise(() => resolve(held.token))
        app.lock('drawer', hold).catch(() => undefined)
      })
      // The table logs a lock once it has lasted a second.
      await eventually(async () => (await session.children(folder))[0])
      return token
    },
    async check({ joinUntilEnd, session, version }, before) {
      assert.equal(await hasMarks(session), isAtLeast(version, '0.12.0'))
      const token = await (await joinUntilEnd('/till')).lock('drawer', (held) => held.token)

      assert.ok(token > before, `the token ${token} follows ${before}`)
      assert.ok((token & 0x8000_0000n) > 0, 'the lock is in the table')
      assert.ok(await hasMarks(session))
    },
  }),
}
