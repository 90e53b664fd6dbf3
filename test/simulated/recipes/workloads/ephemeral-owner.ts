/**
 * The smallest recipe: the owner is the session that could create an ephemeral znode. Shows how a workload
 * is written, and checks what all recipes build on: never two owners whose `certain()` has not aborted.
 */
import { CoordinationError, type Session } from 'conclave'
import { eachSession, workAsOwner, type Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const owners = new Map<number, AbortSignal>()
  let ownerCount = 0
  return {
    work: (member) =>
      eachSession(member, async (session) => {
        while (!member.quiet.aborted) {
          const signal = session.certain()
          const created = await create(session, member.id)
          if (created && !signal.aborted) {
            owners.set(member.id, signal)
            ownerCount += 1
            run.note(`member ${member.id} is the owner`)
            const certain = [...owners].filter(([, one]) => !one.aborted).map(([id]) => id)
            run.require(certain.length === 1, `one owner, but there are ${certain.join(' and ')}`)
            await workAsOwner(member, signal, 3_000)
            owners.delete(member.id)
            await session.delete('/owner')
          }
          session.alive.throwIfAborted()
          await member.clock.sleep(member.random.integer(1, 500))
        }
      }),
    check: async () => {
      run.require(ownerCount > 0, 'somebody becomes the owner')
    },
  }
}

/** Returns false if another session has the znode. Rejects if the result is lost: it could be our own. */
async function create(session: Session, id: number): Promise<boolean> {
  try {
    await session.create('/owner', String(id), { mode: 'ephemeral' })
    return true
  } catch (error) {
    if (error instanceof CoordinationError && error.code === 'NODE_EXISTS') return false
    throw error
  }
}
