/** The work of a member that competes for a lock, in any of the recipes with a queue. */
import type { Session } from 'conclave'
import { eachSession, type Member, type Run } from './recipe.ts'

/** Tries to become an owner once, within this time. */
export type Attempt = (timeoutMs: number) => Promise<void>

/** Attempts again and again until `quiet`, and then once more: that attempt must succeed. Several functions of one process compete, too. */
export function contend(
  run: Run,
  member: Member,
  attemptIn: (session: Session) => Attempt,
): Promise<void> {
  return eachSession(member, async (session) => {
    const repeat = async (): Promise<void> => {
      const attempt = attemptIn(session)
      while (!member.quiet.aborted) {
        try {
          await attempt(member.random.pick([50, 1_000, 20_000]))
        } catch (error) {
          run.note(`member ${member.id}: ${String(error)}`)
        }
        session.alive.throwIfAborted()
        await member.clock.sleep(member.random.integer(1, 500))
      }
    }
    // With six, a queue is long enough for waiters to check those ahead instead of listing all.
    await Promise.all(Array.from({ length: member.random.pick([2, 2, 6]) }, repeat))
    await attemptIn(session)(60_000)
  })
}
