import type { Peer, Session } from 'conclave'
import { expect, test } from 'vitest'
import type { Clock } from '@conclave/runtime'
import { TreeReader } from '../src/tree-reader.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

/** A clock that only the test moves. */
class OwnClock implements Clock {
  ms = 0
  readonly #later: (() => void)[] = []
  readonly nowMs = (): number => this.ms
  readonly wallMs = (): number => this.ms
  readonly after = (_ms: number, callback: () => void): (() => void) => {
    this.#later.push(callback)
    return () => undefined
  }
  readonly soon = (callback: () => void): void => void this.#later.push(callback)
  runLater(): void {
    for (const callback of this.#later.splice(0)) callback()
  }
}

/** A peer whose scans of a subtree take `takesMs`, and are counted. */
async function slowPeer(clock: OwnClock, takesMs: number) {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  const session = await peer.session()
  const counts = { scans: 0, takesMs }
  const slow = Object.create(session, {
    scan: {
      value: (...args: Parameters<Session['scan']>) => {
        if (args[1]?.depth === 'subtree') {
          counts.scans += 1
          clock.ms += counts.takesMs
        }
        return session.scan(...args)
      },
    },
    alive: { get: () => session.alive },
    locks: { get: () => session.locks },
  }) as Session
  const reader = new TreeReader(
    Object.create(peer, {
      session: { value: () => Promise.resolve(slow) },
    }) as Peer,
    clock,
    () => Promise.resolve(),
  )
  return { session, reader, counts }
}

test('many readers share one scan, and a large tree is scanned a tenth of the time', async () => {
  const clock = new OwnClock()
  const { session, reader, counts } = await slowPeer(clock, 1_000)
  await Promise.all(Array.from({ length: 100 }, () => reader.overview()))
  expect(counts.scans).toBe(1)

  await session.create('/a', '')
  clock.ms += 8_000
  await reader.overview()
  expect(counts.scans).toBe(1)
  clock.ms += 1_001
  await reader.overview()
  expect(counts.scans).toBe(2)
})

test('the last overview of a large tree is there at once, and a new one is read after it', async () => {
  const clock = new OwnClock()
  const { session, reader, counts } = await slowPeer(clock, 1_000)
  expect(reader.lastIfSlow(100)).toBeUndefined()
  const { znodeCount } = await reader.overview()
  expect(reader.lastIfSlow(100), 'it is still fresh').toBeUndefined()

  await session.create('/a', '')
  clock.ms += 60_000
  expect(reader.lastIfSlow(100)).toMatchObject({ znodeCount, readMs: 0 })
  expect(counts.scans).toBe(1)
  clock.runLater()
  expect((await reader.overview()).znodeCount).toBe(znodeCount + 1)
  expect(counts.scans).toBe(2)
})

test('one slow reading, as during an election, is not kept for long', async () => {
  const clock = new OwnClock()
  const { reader, counts } = await slowPeer(clock, 10)
  for (const takesMs of [10, 27_000, 10]) {
    counts.takesMs = takesMs
    await reader.overview()
    clock.ms += 1_001
  }
  expect(counts.scans).toBe(3)
})

test('no reading is kept for more than 30 s', async () => {
  const clock = new OwnClock()
  const { reader, counts } = await slowPeer(clock, 27_000)
  await reader.overview()
  clock.ms += 30_000
  await reader.overview()
  expect(counts.scans).toBe(2)
})
