/** Sessions in the application's thread, while the peer's thread is silent. */
import { MessageChannel } from 'node:worker_threads'
import { defaultLimits, makeZxid, type SessionId } from '@conclave/core/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ApplicationSession } from '../../src/session/application-session.ts'
import { SharedPeerState, SharedSessionState } from '../../src/thread/messages/shared-state.ts'
import { WorkerChannel } from '../../src/thread/app-side/worker-channel.ts'
import { ThreadHost } from '../../src/thread/app-side/thread-host.ts'
import { ManualClock } from '../manual-clock.ts'
import { rejectionOf } from '../local/scripted-host.ts'

const id = makeZxid(1, 1) as number as SessionId

/** Opens a session whose peer is only its shared memory, without a thread. */
async function sessionElsewhere(): Promise<{
  readonly clock: ManualClock
  readonly host: ThreadHost
  readonly sharedState: SharedSessionState
  readonly session: ApplicationSession
}> {
  const clock = new ManualClock()
  const [messages, answers] = [new MessageChannel(), new MessageChannel()]
  const worker = { terminate: async () => 0 }
  const parts = { worker, port: messages.port1, urgentPort: answers.port1 }
  const thread = new WorkerChannel({ ...parts, sharedState: new SharedPeerState(), clock })
  onTestFinished(() => thread.end(new Error('the test is over')))
  const host = new ThreadHost(thread, clock, defaultLimits, () => undefined)
  thread.sharedState.wallAheadMs = clock.wallMs() - clock.nowMs()
  const sharedState = new SharedSessionState()
  sharedState.deadlineMs = clock.nowMs() + 9_000
  const opening = host.requestSession(10_000, new Uint8Array(16), {})
  const effect = { type: 'open-session', call: 1, session: id, timeoutMs: 10_000 } as const
  host.onMessage({ type: 'session-opened', effect, sharedState: sharedState.memory })
  host.afterTurn()
  return { clock, host, sharedState, session: new ApplicationSession(await opening) }
}

describe('a session whose peer has its own thread', () => {
  test('S8: the session is suspended after its deadline, which the peer can extend without a message', async () => {
    const { clock, sharedState, session } = await sessionElsewhere()
    const certain = session.certain()
    clock.advance(8_000)
    sharedState.deadlineMs += 5_000
    clock.advance(2_000)
    expect(certain.aborted).toBe(false)

    clock.advance(4_000)
    expect(session.state).toBe('suspended')
    expect(certain.aborted).toBe(true)
  })

  test('S8: the session is suspended at once after the machine was asleep', async () => {
    const { clock, session } = await sessionElsewhere()
    const certain = session.certain()

    clock.wallAheadMs += 60_000

    expect(certain.aborted).toBe(true)
    expect(session.state).toBe('suspended')
  })

  test('S8: a deadline that passed during a blocked event loop aborts certain(), even if extended', async () => {
    const { clock, sharedState, session } = await sessionElsewhere()
    const certain = session.certain()

    sharedState.noteLapse()
    sharedState.deadlineMs = clock.nowMs() + 9_000

    expect(certain.aborted).toBe(true)
    expect(session.state).toBe('connected')
    expect(session.certain().aborted).toBe(false)
    expect(session.alive.aborted).toBe(false)
  })

  test('the session knows that it has ended before a message arrives', async () => {
    const { sharedState, session } = await sessionElsewhere()

    sharedState.noteEnd()

    expect(session.alive.aborted).toBe(true)
    expect(session.alive.reason).toMatchObject({ code: 'SESSION_EXPIRED' })
  })
})

describe('a read while the thread of the peer is busy', () => {
  test.each(['local', 'linearizable'] as const)('a %s read ends at its timeout', async (read) => {
    const { clock, host, session } = await sessionElsewhere()
    const reading = rejectionOf(session.get('/a', { read, timeoutMs: 50 }))
    const items = [{ type: 'synced', call: 2, zxid: makeZxid(1, 2) }] as const
    host.onMessage({ type: 'deliver', to: id, items })
    await Promise.resolve()

    clock.advance(50)

    await expect(reading).resolves.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
  })

  test('a read can be aborted', async () => {
    const { session } = await sessionElsewhere()
    const controller = new AbortController()
    const reading = rejectionOf(session.exists('/a', { signal: controller.signal }))

    controller.abort('enough')

    await expect(reading).resolves.toMatchObject({ code: 'ABORTED', cause: 'enough' })
  })
})
