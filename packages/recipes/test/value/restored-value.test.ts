/** A value whose app survives a restore. A second ensemble with a shorter history stands for the restored one. */
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

const cases = [false, true].flatMap((large) => [1, 10].map((count) => ({ large, count })))

test.for(cases)('it takes the restored state: %o', async ({ large, count }) => {
  await using lost = await ensemble({ peers: 1 })
  await using restored = await ensemble({ peers: 1, startsAt: new Date('2030-01-01') })
  const options = { initial: '', large }
  let source = lost
  const app = await join(() => source.peer(1).session(), '/shop', { clock: lost.clock })
  const other = await join(restored.peer(1), '/shop', { clock: restored.clock })
  const [value, theirs] = [await app.value('v', options), await other.value('v', options)]
  // After one update each, both states have the same zxid.
  for (let at = 0; at < count; at += 1) await value.update(() => `lost ${String(at)}`)
  await theirs.update(() => 'restored')

  source = restored
  await (await app.session()).close()
  for (const group of [lost, restored, lost, restored]) await group.advance(1_000)

  expect(value.current).toBe('restored')
  await theirs.update(() => 'later')
  await restored.advance(100)
  expect(value.current).toBe('later')
})
