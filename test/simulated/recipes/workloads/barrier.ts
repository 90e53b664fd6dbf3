/**
 * Three members meet at barriers for three, one round after the other, and call again after a timeout.
 *
 * Safety: nobody passes before all have arrived, and a call that was refused is not counted.
 * Liveness: when one passes, all do, also those whose sessions end in that moment.
 */
import { join, type App } from 'conclave/recipes'
import type { Member, Recipe } from '../recipe.ts'

const size = 3

export const recipe: Recipe = (run) => {
  /** For each round, the number of calls that wait, have passed, or may have been counted. */
  const counts: number[] = []
  const count = (round: number, by: number): void =>
    void (counts[round] = (counts[round] ?? 0) + by)
  /** The rounds in which a call has ended with an unknown outcome. The others cannot rely on its member. */
  const abandoning: AbortController[] = []
  let lastRound = Infinity
  const meet = async (member: Member, app: App, round: number): Promise<void> => {
    const abandoned = (abandoning[round] ??= new AbortController())
    const { signal } = abandoned
    while (!signal.aborted) {
      const timeoutMs = member.random.pick([5, 300, undefined])
      count(round, 1)
      try {
        await app.barrier(`round ${round}`, size, { timeoutMs, signal })
        run.note(`member ${member.id} has passed round ${round}`)
        run.require((counts[round] ?? 0) >= size, `all arrive before one passes round ${round}`)
        return
      } catch (error) {
        run.note(`member ${member.id}, round ${round}: ${String(error)}`)
        const { code, outcome } = error as { code?: string; outcome?: string }
        run.require(code === 'TIMEOUT' || code === 'ABORTED', 'only its caller ends a wait')
        if (outcome === 'unknown') abandoned.abort()
        else count(round, -1)
      }
      await member.clock.sleep(member.random.integer(1, 100))
    }
  }
  return {
    work: async (member) => {
      const { clock, entropy, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError: () => {} })
      for (let round = 0; round <= lastRound; round += 1) {
        if (member.quiet.aborted) lastRound = Math.min(lastRound, counts.length - 1)
        await clock.sleep(random.pick([1, 5, 300, 5_000]))
        if (round <= lastRound) await meet(member, app, round)
      }
      await app.close().catch(() => undefined)
    },
  }
}
