/** An application that blocks its event loop while its peer has its own thread. */
import { join, type OpenOptions, type Peer, type SessionState } from 'conclave'
import { describe, expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'

/** Short timeouts, so that a test need not block for long. */
const timing = { heartbeatMs: 20, silentPeerMs: 200, electionSettleMs: 20 }
const sessionTimeoutMs = 600
/** Long enough to be mentioned in error messages. */
const stallMs = 1_500

async function standalone(changes: Partial<OpenOptions> = {}): Promise<Peer> {
  const dir = await temporaryFolder()
  const peer = await openPeer({
    id: 1,
    dir,
    ensemble: 'standalone',
    timing,
    thread: 'worker',
    ...changes,
  })
  await peer.ready({ timeoutMs: 60_000 })
  return peer
}

/** Blocks the event loop of this thread, as an application might. */
function block(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs)
}

describe('an application with a blocked event loop', () => {
  test('S8: right after the block, the session is expired and the signals give the reason', async () => {
    const peer = await standalone()
    const session = await peer.session({ sessionTimeoutMs })
    await session.create('/lock', '', { mode: 'ephemeral' })
    const certain = session.certain()
    const { alive } = session

    block()

    expect(certain.aborted).toBe(true)
    expect(certain.reason).toMatchObject({ code: 'SESSION_SUSPENDED' })
    expect(String(certain.reason)).toMatch(/event loop was blocked for 1\.\d s/)
    expect(alive.aborted).toBe(true)
    expect(alive.reason).toMatchObject({ code: 'SESSION_EXPIRED' })
    expect(String(alive.reason)).toMatch(/event loop was blocked for 1\.\d s/)
  })

  test('the peer keeps its role, and the locks of the application are released', async () => {
    const peer = await standalone()
    const { epoch } = peer.status()
    const session = await peer.session({ sessionTimeoutMs })
    await session.create('/lock', '', { mode: 'ephemeral' })
    const states: SessionState[] = []
    session.on('state', (state) => states.push(state))

    block()

    expect(peer.status()).toMatchObject({ epoch, ready: true })
    const next = await peer.session({ sessionTimeoutMs })
    await expect(next.exists('/lock')).resolves.toBeUndefined()
    await expect(session.set('/lock', 'mine')).rejects.toMatchObject({
      code: 'SESSION_EXPIRED',
      outcome: 'not-applied',
    })
    expect(states.at(-1)).toBe('expired')
  })

  test("onAppStall: 'keep' keeps the session", async () => {
    const peer = await standalone({ onAppStall: 'keep' })
    const session = await peer.session({ sessionTimeoutMs })
    await session.create('/lock', '', { mode: 'ephemeral' })
    const certain = session.certain()

    block()

    expect(session.state).toBe('connected')
    expect(certain.aborted).toBe(false)
    await expect(session.exists('/lock')).resolves.toBeDefined()
  })

  test('a watch reports a gap for changes that exceed maxWatchBytes', async () => {
    const peer = await standalone({
      onAppStall: 'keep',
      limits: { maxWatchBytes: 64 * 1_024, maxPageTxns: 10, maxPagesOutstanding: 1 },
    })
    const session = await peer.session()
    await session.create('/a')
    const watch = session.watch('/a')
    const writer = await peer.session()
    const writes = Array.from({ length: 200 }, (_, count) =>
      writer.set('/a', `${String(count)} `.padEnd(1_000)),
    )

    block()
    await Promise.all(writes)

    const types: string[] = []
    for await (const { type } of watch) {
      types.push(type)
      if (type === 'gap') break
    }
    expect(types.length).toBeLessThan(writes.length)
  })
})

test('a loop of awaited reads lets timers fire, even if each read is cached', async () => {
  const peer = await standalone()
  const session = await peer.session()
  await session.create('/kept')
  const app = await join(peer, '/shop')
  const map = app.map<number>('flags')
  await map.set('kept', 1)
  const reads = {
    get: () => session.get('/kept'),
    children: () => session.children('/kept'),
    exists: () => session.exists('/kept', { read: 'linearizable' }),
    'get of a map': () => map.get('kept'),
    'has of a map': () => map.has('absent'),
  }

  for (const [name, read] of Object.entries(reads)) {
    const untilMs = performance.now() + 5_000
    let tickCount = 0
    const ticks = setInterval(() => (tickCount += 1), 5)
    const loop = async (): Promise<void> => {
      while (tickCount < 10 && performance.now() < untilMs) await read()
    }
    await Promise.all([loop(), loop(), loop()])
    clearInterval(ticks)
    expect(tickCount, name).toBeGreaterThanOrEqual(10)
  }
  await app.close()
})
