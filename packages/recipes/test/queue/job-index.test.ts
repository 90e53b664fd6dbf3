import { expect, test } from 'vitest'
import { JobIndex } from '../../src/queue/working/job-index.ts'

test("another worker's job is startable at the very time that the index has named, even a fractional one", () => {
  const stat = { createdMs: 0, czxid: 1, mzxid: 1, version: 0, textBytes: 0 }
  const batch = { ...stat, name: 'batch', priority: 0, bytes: 1, jobs: [{ at: 0, size: 1 }] }
  for (let us = 0; us < 1_000; us += 1) {
    const times = { earliestMs: 0, latestMs: 0, localMs: 250 + us / 1_000 }
    const index = new JobIndex(times, [batch], { mayRun: () => true, onClaimer: () => undefined })
    index.share(0, 2)
    if (!index.hasForeignBacklog) index.share(1, 2)
    expect([...index.startable()]).toEqual([])

    times.localMs = index.startableSinceMs
    expect([...index.startable()]).toHaveLength(1)
  }
})

test('a job that has become due stays startable when the clock is set back', () => {
  const stat = { createdMs: 3_600_000, czxid: 1, mzxid: 1, version: 0, textBytes: 0 }
  const jobs = [{ at: 0, size: 1, delayMs: 500 }]
  const batch = { ...stat, name: 'batch', priority: 0, bytes: 1, jobs }
  const times = { earliestMs: 3_600_000, latestMs: 0, localMs: 0 }
  const index = new JobIndex(times, [batch], { mayRun: () => true, onClaimer: () => undefined })
  times.earliestMs += 500
  index.advance()
  times.earliestMs = 0
  index.advance()
  expect(index.startableSinceMs).toBe(-Infinity)
  expect([...index.startable()]).toEqual([{ batch, jobs }])
})
