import { Lock } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { wireKinds, WireSessions } from './wire-sessions.ts'

test.each(['socket', 'leaseless-socket'] as const)(
  'S8: an owner whose server is cut off stops before the next one starts (%s)',
  async (kind) => {
    await using group = await ensemble({ seed: 1 })
    const { clock } = group
    const wires = new WireSessions(group, kind)
    // Time passes only while something waits.
    void group.advance(100_000).catch(() => undefined)
    for (const id of [1, 2, 3]) {
      const held = await new Lock(await wires.connect(id, 3_000), '/a', { clock }).acquire()
      const next = new Lock(await group.peer((id % 3) + 1).session(), '/a', { clock })
      await group.advance(1_000 + 100 * id)
      expect(held.signal.aborted).toBe(false)
      group.partition([id])

      expect(await next.run(() => held.signal.aborted)).toBe(true)
      group.heal()
    }
  },
)

test.each(wireKinds)('an owner keeps its lock while peers restart in turn (%s)', async (kind) => {
  await using group = await ensemble({ seed: 1 })
  void group.advance(100_000).catch(() => undefined)
  const session = await new WireSessions(group, kind).connect(1, 10_000)
  const held = await new Lock(session, '/a', { clock: group.clock }).acquire()
  for (const id of [1, 2, 3, 1]) {
    await group.advance(3_000 + 300 * id)
    group.crash(id)
    await group.advance(1_000)
    await group.restart(id)
  }
  await group.advance(10_000)

  expect(held.signal.aborted).toBe(false)
})
