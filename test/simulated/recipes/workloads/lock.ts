/** `Lock`: one owner at a time, in the order of the queue, with rising tokens. */
import { Lock, type HeldLock } from 'conclave/recipes'
import { contend } from '../contend.ts'
import { workAsOwner, type Member, type Recipe, type Run } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const owners = new Set<HeldLock>()
  let lastToken = 0n
  let ownerCount = 0
  const own = async (member: Member, held: HeldLock): Promise<void> => {
    // A signal can abort between the grant and this line: then the work must not begin.
    if (held.signal.aborted) return
    owners.add(held)
    ownerCount += 1
    run.note(`member ${member.id} has the lock with token ${held.token}`)
    requireOne(run, owners)
    run.require(held.token > lastToken, `tokens rise: ${held.token} came after ${lastToken}`)
    lastToken = held.token
    await workAsOwner(member, held.signal, 2_000)
    requireOne(run, owners)
    owners.delete(held)
  }
  return {
    work: (member) =>
      contend(run, member, (session) => {
        const lock = new Lock(session, '/locks/a', {
          clock: member.clock,
          onError: (error) => run.note(String(error)),
        })
        return (timeoutMs) => lock.run((held) => own(member, held), { timeoutMs })
      }),
    check: async (session) => {
      run.require(ownerCount > 0, 'somebody gets the lock')
      await new Lock(session, '/locks/a', { clock: run.clock }).acquire({ timeoutMs: 60_000 })
    },
  }
}

function requireOne(run: Run, owners: ReadonlySet<HeldLock>): void {
  const certain = [...owners].filter(({ signal }) => !signal.aborted)
  run.require(certain.length <= 1, `one owner, but there are ${certain.length}`)
}
