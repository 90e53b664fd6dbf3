/** A session over the wire gives up its close after its own timeout, which can be shorter than that of its app. */
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

test('an app whose session ends without an answer closes, and tells onError once', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  const close = session.close.bind(session)
  session.close = () => {
    group.partition([1])
    return close({ timeoutMs: 3_000 })
  }
  const errors: unknown[] = []
  const options = { clock: group.clock, onError: (error: unknown) => errors.push(error) }
  const app = await join(() => Promise.resolve(session), '/shop', options)

  await app.close()
  await group.advance(20_000)
  expect(errors).toEqual([expect.objectContaining({ code: 'TIMEOUT' })])
})
