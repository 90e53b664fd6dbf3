/** `Election`: one leader at a time, with tokens that never fall. */
import type { Session } from 'conclave'
import { Election, type Leadership } from 'conclave/recipes'
import { eachSession, workAsOwner, type Member, type Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const leaders = new Map<number, Leadership>()
  let lastToken = 0n
  let count = 0
  const requireOne = (): void => {
    const certain = [...leaders].filter(([, { signal }]) => !signal.aborted).map(([id]) => id)
    run.require(certain.length <= 1, `one leader, but there are ${certain.join(' and ')}`)
  }
  const lead = async (member: Member, leadership: Leadership): Promise<void> => {
    if (leadership.signal.aborted) return
    const { token } = leadership
    leaders.set(member.id, leadership)
    count += 1
    run.note(`member ${member.id} leads with token ${token}`)
    requireOne()
    // Equal if a leader was only suspended, and leads again.
    run.require(token >= lastToken, `tokens do not fall: ${token} came after ${lastToken}`)
    lastToken = token
    await leadership.publish(`member ${member.id}`).catch(() => undefined)
    await workAsOwner(member, leadership.signal, 3_000)
    requireOne()
    leaders.delete(member.id)
  }
  const work = async (member: Member, session: Session): Promise<void> => {
    const election = new Election(session, '/leader', { clock: member.clock })
    while (!member.quiet.aborted) {
      try {
        await lead(member, await election.campaign({ timeoutMs: 20_000 }))
        // Sometimes the candidate keeps its place, and leads again.
        if (member.random.chance(0.8)) await election.resign()
      } catch (error) {
        run.note(`member ${member.id}: ${String(error)}`)
      }
      session.alive.throwIfAborted()
      await member.clock.sleep(member.random.integer(1, 500))
    }
    await election.resign()
  }
  return {
    work: (member) => eachSession(member, (session) => work(member, session)),
    check: async (session) => {
      run.require(count > 0, 'somebody leads')
      await new Election(session, '/leader', { clock: run.clock }).campaign({ timeoutMs: 60_000 })
    },
  }
}
