/** The examples of docs/recipes/leader.md. */
import { join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('lead polls in one process, and others find it', async () => {
  await using group = await ensemble()
  let polling = 0
  let most = 0
  const pollOnce = async (): Promise<void> => {
    most = Math.max(most, (polling += 1))
    await group.clock.sleep(50)
    polling -= 1
  }
  const address = 'http://10.0.0.7:8080'
  const start = (app: App): void => {
    app.lead('chat-poller', async (leadership) => {
      await leadership.publish(address)
      while (!leadership.signal.aborted) await pollOnce()
    })
  }
  const apps = await Promise.all(
    group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })),
  )
  apps.forEach(start)
  await group.advance(1_000)

  const [app] = apps as [App]

  const leader = await app.leader('chat-poller')
  expect(leader?.data).toBe(address)
  expect(most).toBe(1)
})
