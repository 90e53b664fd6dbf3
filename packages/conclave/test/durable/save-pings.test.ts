/** `saved()` over the wire, against scripted servers of each kind. */
import { wireErrors, xids } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { ScriptedWorld, settle } from '../remote/scripted-world.ts'

/** Calls `saved()` in a session that has seen zxid 7, and returns once the save ping is sent. */
async function asking(world = new ScriptedWorld({ chroot: '/shop' })) {
  const call = { state: 'waiting', reason: '' }
  world.session.saved({ onWait: (reason) => (call.reason = reason) }).then(
    () => (call.state = 'saved'),
    () => (call.state = 'failed'),
  )
  world.reply(1, 7, wireErrors.noAuth)
  await settle()
  expect(world.take().at(-1)?.xid).toBe(xids.savePing)
  const answer = (savedUpTo: number): Promise<void> => {
    world.reply(xids.savePing, 7, 0, (writer) => {
      writer.bool(true)
      writer.long(savedUpTo)
      writer.string('slow')
    })
    return settle()
  }
  return { world, call, answer }
}

test('a wait continues on the next connection, until the bucket has its zxid', async () => {
  const { world, call, answer } = await asking()
  await answer(6)
  expect(call).toEqual({ state: 'waiting', reason: 'slow' })
  world.breakAndDial()
  world.greet()
  expect(world.take().map(({ xid }) => xid)).toEqual([xids.savePing])
  await answer(7)

  expect(call.state).toBe('saved')
})

test('ZooKeeper has no bucket, and its pongs are told apart by their order', async () => {
  const pinged = new ScriptedWorld()
  pinged.pass(1_200)
  const { world, call } = await asking(pinged)
  for (const state of ['waiting', 'saved']) {
    world.reply(xids.ping, 7)
    await settle()
    expect(call.state).toBe(state)
  }
})

test('a peer that is too old to answer confirms nothing', async () => {
  const { world, call } = await asking()
  world.reply(xids.savePing, 7)
  await settle()

  expect(call.state).toBe('waiting')
})
