/** Real peers and the test kit under fake timers. test/package/install has Jest. */
import { mock } from 'node:test'
import { open } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from './workspace.ts'

/** Each enables the fakes for this test, and returns a function that advances them. */
const runners = {
  Vitest() {
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    return (ms: number) => void vi.advanceTimersByTime(ms)
  },
  'node:test'() {
    mock.timers.enable({
      apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'],
      now: Date.now(),
    })
    onTestFinished(() => mock.timers.reset())
    return (ms: number) => mock.timers.tick(ms)
  },
}

describe.each(Object.entries(runners))('under the fake timers of %s', (_, enable) => {
  test.each(['share', 'open'])(
    'an app with a peer of %s keeps its lock while a minute passes',
    async (kind) => {
      const options = { dir: await temporaryFolder(), ensemble: 'standalone' } as const
      const advance = enable()
      await using peer = kind === 'open' ? await open({ id: 1, ...options }) : undefined
      await using app = await join(peer ?? options, '/shop')
      await using held = await app.acquire('a')
      advance(60_000)

      expect([await app.lock('b', () => 'held'), held.signal.aborted]).toEqual(['held', false])
    },
  )

  test('advancing them reaches the timeout of a call', async () => {
    await using app = await join({ dir: await temporaryFolder(), ensemble: 'standalone' }, '/shop')
    await using held = await app.acquire('a')
    const advance = enable()
    const waiting = app
      .lock('a', () => 'held', { timeoutMs: 3_600_000 })
      .catch((error: unknown) => error)
    await app.lock('b', () => undefined)
    advance(3_600_000)

    expect([await waiting, held.signal.aborted]).toMatchObject([{ code: 'TIMEOUT' }, false])
  })

  test('the kit runs', async () => {
    enable()
    await using group = await ensemble({ peers: 1, realTime: true })

    expect((await (await group.peer(1).session()).create('/a')).path).toBe('/a')
  })
})

test('a session sends heartbeats while the fake time stands still', async () => {
  const options = { dir: await temporaryFolder(), ensemble: 'standalone' } as const
  runners.Vitest()
  await using app = await join(options, '/shop', { sessionTimeoutMs: 6_000 })
  await using held = await app.acquire('a')
  // The peer's own time is real, so this znode outlasts the session's timeout.
  const session = await app.session()
  await session.create('/timer', '', { mode: { ttlMs: 7_000 } })
  for await (const { type } of session.watch('/timer')) if (type === 'deleted') break

  expect(held.signal.aborted).toBe(false)
})
