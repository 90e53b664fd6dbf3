/** A delete of a very large subtree over the wire. */
import { wireErrors } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ScriptedWorld, settle, timeoutMs } from './scripted-world.ts'

test('a recursive delete handles 140,000 znodes in one round of lists', async () => {
  const world = new ScriptedWorld()
  const deleted = rejectionOf(world.session.delete('/a', { recursive: true }))
  world.reply(1, 5, wireErrors.notEmpty)
  await settle()
  world.reply(2, 5, 0, (writer) => writer.strings(['b', 'c']))
  await settle()
  const names = Array.from({ length: 70_000 }, (_, index) => index.toString(36))
  for (const xid of [3, 4]) world.reply(xid, 5, 0, (writer) => writer.strings(names))
  await settle()

  const asked = world.takeNames()
  expect(asked.slice(0, 4)).toEqual([
    'delete /a',
    'getChildren /a',
    'getChildren /a/b',
    'getChildren /a/c',
  ])
  expect(asked[4]).toBe('getChildren /a/b/0')
  world.breakAndDial()
  world.pass(2 * timeoutMs)
  expect(await deleted).toMatchObject({ outcome: 'not-applied' })
})
