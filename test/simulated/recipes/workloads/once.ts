/**
 * `Once`: a function never runs twice at a time, and never again after a call has returned its result. In
 * the end every member has the same result.
 *
 * Liveness: after the faults every key gets its result, also one that is first asked for then.
 */
import { Once, type Owner } from 'conclave/recipes'
import type { Session } from 'conclave'
import { eachSession, type Member, type Recipe } from '../recipe.ts'

/** What is known of one key. */
interface Key {
  readonly running: Set<Owner>
  /** The result that a call has returned. */
  result: number | undefined
  runCount: number
}

export const recipe: Recipe = (run) => {
  const keys: Key[] = []
  /** Known when the faults end: one more than were begun. */
  let keyCount = Infinity
  const keyAt = (index: number): Key =>
    (keys[index] ??= { running: new Set(), result: undefined, runCount: 0 })

  const act = async (member: Member, owner: Owner, index: number): Promise<number> => {
    const key = keyAt(index)
    run.note(`member ${member.id} runs ${index} with token ${owner.token}`)
    run.require(key.result === undefined, `${index} never runs again after it has finished`)
    key.running.add(owner)
    key.runCount += 1
    const certain = [...key.running].filter(({ signal }) => !signal.aborted)
    run.require(certain.length <= 1, `${index} runs once at a time, but ${certain.length} run`)
    try {
      await member.clock.sleep(member.random.integer(1, 4_000), owner.signal)
      if (member.random.chance(0.2)) throw new Error('the function has failed')
      return member.random.integer(0, 1_000_000)
    } finally {
      key.running.delete(owner)
    }
  }

  const work = async (member: Member, session: Session): Promise<void> => {
    const { id, clock, entropy } = member
    const options = { id: String(id), clock, entropy }
    for (let index = 0; index < keyCount;) {
      const once = new Once(session, `/once/${index}`, {
        ...options,
        onError: (error) => run.note(String(error)),
      })
      try {
        const result = await once.run((owner) => act(member, owner, index))
        const key = keyAt(index)
        run.note(`member ${id} has the result ${String(result)} of ${index}`)
        run.require(result !== undefined, `${index} has a result`)
        run.require((key.result ?? result) === result, `all members have one result of ${index}`)
        key.result = result
        index += 1
      } catch (error) {
        run.note(`member ${id}: ${String(error)}`)
        session.alive.throwIfAborted()
        await clock.sleep(member.random.integer(1, 100))
      }
    }
  }

  return {
    work: (member) => {
      member.quiet.addEventListener('abort', () => (keyCount = Math.min(keyCount, keys.length + 1)))
      return eachSession(member, (session) => work(member, session))
    },
    check: async () => {
      const doneCount = keys.filter(({ result }) => result !== undefined).length
      run.require(
        doneCount >= keyCount,
        `all ${keyCount} keys have a result, not only ${doneCount}`,
      )
    },
  }
}
