/**
 * Under one lock this workload reads a number, sometimes works for over a second, and writes the next number, whatever its signal says.
 * It holds a second lock for moments only.
 */
import type { App } from 'conclave/recipes'
import { nowMs, sleep } from '../../../../support/processes/waiting.ts'
import { keepCalling, reportCount, reportOwned, type Owned, type Ownership } from './calls.ts'

const upTo = (maxMs: number): number => Math.random() * maxMs

/** Works for this time, and reports meanwhile that it is the owner. */
async function work(type: Ownership, held: Owned, ms: number): Promise<void> {
  const untilMs = nowMs() + ms
  for (reportOwned(type, held); nowMs() < untilMs; reportOwned(type, held))
    await sleep(Math.min(50, ms))
}

export function locks(app: App): void {
  const numbers = app.map<number>('numbers')
  const raise = async (held: Owned): Promise<void> => {
    reportOwned('long-lock', held)
    await reportCount(async () => {
      const count = ((await numbers.get('last')) ?? 0) + 1
      await work('long-lock', held, Math.random() < 0.1 ? 1_500 : upTo(100))
      await numbers.set('last', count)
      return count
    })
    reportOwned('long-lock', held)
  }
  const pause = (): number => upTo(100)
  keepCalling(() => app.lock('numbers', raise), pause)
  keepCalling(() => app.lock('brief', (held) => work('lock', held, upTo(200))), pause)
}
