/** When the reasons of long waits are reported. waits.long.test.ts has the reasons of real peers and servers. */
import { expect, test } from 'vitest'
import { WaitReports, warnOfWait, type WaitReason } from '../../src/platform/wait-reports.ts'
import { ManualClock } from '../manual-clock.ts'
import { waitWarnings } from '../wait-warnings.ts'

const turn = (): Promise<unknown> => new Promise(setImmediate)

class Waits {
  readonly clock = new ManualClock()
  readonly messages: string[] = []
  reasons: readonly WaitReason[] = [{ key: 'election', text: 'round 1' }]
  readonly #reports = new WaitReports(this.clock, () => this.reasons)
  readonly #note = (message: string): void => void this.messages.push(message)

  /** Begins a call, and returns the function that settles it. */
  begin(onWait = this.#note): () => Promise<void> {
    const over = new AbortController()
    const waiting = new Promise((resolve) => over.signal.addEventListener('abort', resolve))
    void this.#reports.during('ready()', waiting, onWait)
    return async () => {
      over.abort()
      await turn()
    }
  }

  async advance(ms: number): Promise<void> {
    this.clock.advance(ms)
    await turn()
  }
}

test('a call that settles within 5 s reports nothing, and leaves no timer', async () => {
  const waits = new Waits()
  const settle = waits.begin()
  await waits.advance(4_999)
  await settle()

  expect(waits.messages).toEqual([])
  expect(waits.clock.timerCount).toBe(0)
})

test('a guess that follows a real reason is reported only if it lasts', async () => {
  const waits = new Waits()
  const passSeconds = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at += 1) await waits.advance(1_000)
  }
  waits.begin()
  await passSeconds(5)
  waits.reasons = [{ key: 'no answer', text: 'no answer', isGuess: true }]
  await passSeconds(1)
  expect(waits.messages).toHaveLength(1)

  await passSeconds(5)

  expect(waits.messages.at(-1)).toMatch('no answer')
})

test('calls that wait together report each reason once, whatever its counters', async () => {
  const waits = new Waits()
  waits.begin()
  waits.begin()
  await waits.advance(5_000)
  waits.reasons = [{ key: 'election', text: 'round 2' }]
  await waits.advance(1_000)
  waits.reasons = [...waits.reasons, { key: 'secret', text: 'another secret' }]
  await waits.advance(1_000)
  await waits.advance(60_000)

  expect(waits.messages).toEqual([
    'ready() has waited 5 s: round 1',
    'ready() has waited 7 s: another secret',
  ])
})

test('a later wait reports the same reason again', async () => {
  const waits = new Waits()
  const settle = waits.begin()
  await waits.advance(5_000)
  await settle()
  waits.begin()
  await waits.advance(5_000)

  expect(waits.messages).toHaveLength(2)
})

test('the message for a handler that throws becomes a warning', async () => {
  const warnings = waitWarnings('no logger')
  const waits = new Waits()
  waits.begin(() => {
    throw new Error('no logger')
  })
  await waits.advance(5_000)

  expect(warnings).toEqual([
    'ready() has waited 5 s: round 1 (the function onWait has failed: no logger)',
  ])
})

test('the process gets a second warning only for a reason that lasts', async () => {
  const waits = new Waits()
  const warnings = waitWarnings('step ')
  waits.reasons = [{ key: 'a', text: 'step a' }]
  waits.begin(warnOfWait)
  await waits.advance(5_000)
  for (const key of 'bbccdddddddd') {
    waits.reasons = [{ key, text: `step ${key}` }]
    await waits.advance(1_000)
  }

  expect(warnings).toEqual(['ready() has waited 5 s: step a', 'ready() has waited 15 s: step d'])
})
