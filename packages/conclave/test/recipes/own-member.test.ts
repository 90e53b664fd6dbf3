/** On a real peer, a read can overtake the registration that `join` has begun. */
import { join } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

test('members lists its own process right after join', async () => {
  await using app = await join({ dir: await temporaryFolder(), ensemble: 'standalone' }, '/shop')

  expect((await app.members()).map(({ name }) => name)).toEqual([app.id])
})
