/** The deletions that wait after a failed `set` of a direct map are bounded, and none is dropped. */
import type { Call } from '@conclave/core'
import { expect, test, vi } from 'vitest'
import { Invalidations } from '../../src/map/direct/invalidations.ts'

function blockedMap() {
  const [signals, clears] = [[] as AbortSignal[], [] as (() => void)[]]
  return {
    signals,
    clears,
    delete: (_: string, { signal }: Call) => new Promise(() => signals.push(signal!)),
    clear: () => new Promise<void>((resolve) => clears.push(resolve)),
  }
}

test('a key has one deletion that waits, behind its last failed set', () => {
  const [map, invalidations] = [blockedMap(), new Invalidations({ onError: vi.fn() })]
  for (let count = 0; count < 3; count += 1) invalidations.add('pages', map, '/')

  expect(map.signals.map(({ aborted }) => aborted)).toEqual([true, true, false])
})

test('beyond 10,000 keys the map is cleared, and again if a set fails meanwhile', async () => {
  const [map, invalidations] = [blockedMap(), new Invalidations({ onError: vi.fn() })]
  for (let at = 0; at < 10_005; at += 1) invalidations.add('pages', map, `/${at}`)
  expect([map.signals.length, map.clears.length]).toEqual([10_000, 1])
  map.clears[0]!()
  await expect.poll(() => map.clears.length).toBe(2)
  expect(invalidations.isClearing('pages')).toBe(true)
  map.clears[1]!()

  await expect.poll(() => invalidations.isClearing('pages')).toBe(false)
})
