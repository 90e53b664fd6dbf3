/** `Semaphore`: never more owners than permits. */
import { Semaphore, type HeldLock } from 'conclave/recipes'
import { contend } from '../contend.ts'
import { workAsOwner, type Member, type Recipe } from '../recipe.ts'

const size = 2

export const recipe: Recipe = (run) => {
  const owners = new Set<HeldLock>()
  let most = 0
  const requireFew = (): void => {
    const certain = [...owners].filter(({ signal }) => !signal.aborted).length
    most = Math.max(most, certain)
    run.require(certain <= size, `at most ${size} owners, but there are ${certain}`)
  }
  const own = async (member: Member, held: HeldLock): Promise<void> => {
    if (held.signal.aborted) return
    owners.add(held)
    run.note(`member ${member.id} has the permit with token ${held.token}`)
    requireFew()
    await workAsOwner(member, held.signal, 2_000)
    requireFew()
    owners.delete(held)
  }
  return {
    work: (member) =>
      contend(run, member, (session) => {
        const semaphore = new Semaphore(session, '/permits', size, {
          clock: member.clock,
          onError: (error) => run.note(String(error)),
        })
        return (timeoutMs) => semaphore.run((held) => own(member, held), { timeoutMs })
      }),
    check: async (session) => {
      run.require(most === size, 'all permits are used at some time')
      const semaphore = new Semaphore(session, '/permits', size, { clock: run.clock })
      await semaphore.acquire({ timeoutMs: 60_000 })
      await semaphore.acquire({ timeoutMs: 60_000 })
    },
  }
}
