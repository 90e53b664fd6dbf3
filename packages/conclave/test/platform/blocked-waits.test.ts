/** What a call that waits reports, if the event loop was blocked. */
import type { Clock } from '@conclave/runtime'
import { expect, test } from 'vitest'
import { WaitReports, type WaitReason } from '../../src/platform/wait-reports.ts'

const guess = { key: 'guess', text: 'check the disks', isGuess: true }
const fact = { key: 'fact', text: 'voter 2 has another secret' }

/** Returns the first report of a wait whose timers all fire `lateMs` late. */
async function reportOf(lateMs: number, reasons: readonly WaitReason[]): Promise<string> {
  let nowMs = 0
  let fire = (): void => undefined
  const after: Clock['after'] = (ms, callback) => {
    fire = () => {
      nowMs += ms + lateMs
      callback()
    }
    return () => undefined
  }
  const reports: string[] = []
  const waits = new WaitReports({ nowMs: () => nowMs, after } as Clock, () => reasons)
  void waits.during('join()', new Promise(() => undefined), (text) => void reports.push(text))
  while (reports.length === 0) {
    fire()
    await new Promise(setImmediate)
  }
  return reports[0] ?? ''
}

test('a wait with a running event loop reports its reason after 5 s', async () => {
  expect(await reportOf(0, [guess])).toBe('join() has waited 5 s: check the disks')
})

test('a blocked event loop replaces a guess, but no known cause', async () => {
  expect(await reportOf(2_000, [guess, fact])).toMatch(
    /^join\(\) has waited 6 s: the event loop of this process was blocked for 4 s .*; voter 2 has another secret$/,
  )
})
