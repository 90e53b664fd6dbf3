/** The application's side of the connection to the thread of a peer. */
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { makeZxid } from '@conclave/core/internal'
import { expect, onTestFinished, test } from 'vitest'
import type { Clock } from '@conclave/runtime'
import { packMail } from '../../src/thread/messages/packed-mail.ts'
import { SharedPeerState } from '../../src/thread/messages/shared-state.ts'
import { WorkerChannel } from '../../src/thread/app-side/worker-channel.ts'
import { ManualClock } from '../manual-clock.ts'

/** Creates the thread of a peer that only sends what the test posts. */
function silentThread(clock: Clock): {
  readonly thread: WorkerChannel
  readonly sharedState: SharedPeerState
  readonly answers: MessagePort
  /** The port for the peer's mail. */
  readonly mail: MessagePort
} {
  const [messages, answers] = [new MessageChannel(), new MessageChannel()]
  const sharedState = new SharedPeerState()
  const parts = { worker: { terminate: async () => 0 }, port: messages.port1, sharedState, clock }
  const thread = new WorkerChannel({ ...parts, urgentPort: answers.port1 })
  onTestFinished(() => thread.end(new Error('the test is over')))
  return { thread, sharedState, answers: answers.port2, mail: messages.port2 }
}

test('an ended series returns an empty last part without asking the peer', async () => {
  const { thread } = silentThread(new ManualClock())
  const series = thread.begin({ type: 'scan', path: '/', depth: 'subtree', identities: [] })

  series.end()

  await expect(series.next()).resolves.toMatchObject({ isLast: true })
})

test('a thread that does not answer blocks the application only once, until it answers again', () => {
  const clock = new ManualClock()
  const { thread, sharedState, answers } = silentThread(clock)
  let waitedMs = 0
  sharedState.waitForAnswer = (_count, timeoutMs) => {
    waitedMs += timeoutMs
    clock.advance(timeoutMs)
  }
  const ask = (): unknown => thread.askNow({ type: 'status' })

  expect(ask).toThrow(/did not answer within 5000 ms/)
  expect(ask).toThrow(/did not answer/)
  expect(waitedMs).toBe(5_000)

  answers.postMessage({ number: 2, reply: { value: 'late' } })
  expect(ask).toThrow(/did not answer/)
  expect(waitedMs).toBe(10_000)
})

test('C6: the visible state stays the same until the mail of the peer is read', async () => {
  const clock = new ManualClock()
  const { thread, sharedState, mail } = silentThread(clock)
  const [older, newer] = [makeZxid(1, 6), makeZxid(1, 8)]
  sharedState.lastApplied = older
  expect(thread.see()).toBe(older)

  const taken = new Promise<void>((resolve) => thread.listen(() => undefined, resolve))
  sharedState.noteMail()
  mail.postMessage(packMail({ at: newer, messages: [{ type: 'lapsed' }] }))
  await taken
  clock.turn()

  expect(thread.see()).toBe(newer)
})
