/** `ReadWriteLock`: a writer is alone, readers are not. */
import { ReadWriteLock, type HeldLock } from 'conclave/recipes'
import { contend } from '../contend.ts'
import { workAsOwner, type Member, type Recipe } from '../recipe.ts'

type Side = 'read' | 'write'

export const recipe: Recipe = (run) => {
  const owners = new Map<HeldLock, Side>()
  let writerCount = 0
  const requireAlone = (): void => {
    const certain = [...owners].filter(([{ signal }]) => !signal.aborted).map(([, side]) => side)
    const isFine = certain.length <= 1 || !certain.includes('write')
    run.require(isFine, `a writer is alone, but there are ${certain.join(', ')}`)
  }
  const own = async (member: Member, held: HeldLock, side: Side): Promise<void> => {
    if (held.signal.aborted) return
    owners.set(held, side)
    if (side === 'write' && member.quiet.aborted) writerCount += 1
    run.note(`member ${member.id} has the ${side} lock with token ${held.token}`)
    requireAlone()
    await workAsOwner(member, held.signal, 1_000)
    requireAlone()
    owners.delete(held)
  }
  return {
    work: (member) =>
      contend(run, member, (session) => {
        const lock = new ReadWriteLock(session, '/locks/rw', {
          clock: member.clock,
          onError: (error) => run.note(String(error)),
        })
        return (timeoutMs) => {
          const side = member.quiet.aborted || member.random.chance(0.3) ? 'write' : 'read'
          return lock[side].run((held) => own(member, held, side), { timeoutMs })
        }
      }),
    check: async (session) => {
      run.require(writerCount >= 3, 'each member writes after the faults')
      const lock = new ReadWriteLock(session, '/locks/rw', { clock: run.clock })
      await lock.write.acquire({ timeoutMs: 60_000 })
    },
  }
}
