/** Diagnostics that the thread of a peer sends to the application's thread. */
import { channel, subscribe, unsubscribe } from 'node:diagnostics_channel'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { DiagnosticsSource, maxUnheard } from '../../src/thread/messages/diagnostics-relay.ts'
import { freePorts, openPeer, temporaryFolder } from '../workspace.ts'

test('a blocked application receives only a limited number of diagnostics', () => {
  const name = 'conclave:test-of-the-relay'
  const sharedState = { appSeenMs: 1 }
  let sentCount = 0
  const source = new DiagnosticsSource(() => (sentCount += 1), sharedState)
  source.listen([name])
  onTestFinished(() => source.listen([]))
  const publish = (count: number): void => {
    for (let left = count; left > 0; left -= 1) channel(name).publish({ type: 'synced' })
  }

  publish(maxUnheard + 5)
  expect(sentCount).toBe(maxUnheard)

  sharedState.appSeenMs = 2
  publish(1)
  expect(sentCount).toBe(maxUnheard + 1)
})

test('a subscriber from the start receives all events of a peer', async () => {
  const [port = 0, other = 0] = await freePorts(2)
  const ensemble = [port, other].map((one, index) => ({
    id: index + 1,
    host: '127.0.0.1',
    port: one,
  }))
  const dir = await temporaryFolder()
  const refused = new Promise<unknown>((resolve) => {
    const onMessage = (message: unknown): void => {
      if ((message as { readonly type: string }).type === 'refused') resolve(message)
    }
    const second = { id: 2, ensemble, thread: 'worker', secret: 'one secret' } as const
    void openPeer({ ...second, dir: join(dir, '2') }).then(async () => {
      await openPeer({ ...second, id: 1, dir: join(dir, '1'), secret: 'another one' })
      subscribe('conclave:peer', onMessage)
      onTestFinished(() => void unsubscribe('conclave:peer', onMessage))
    })
  })

  await expect(refused).resolves.toMatchObject({ type: 'refused' })
})
