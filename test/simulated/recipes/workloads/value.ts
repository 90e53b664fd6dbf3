/**
 * Members add entries to a shared list, several at once, with functions that may be slow or throw. Each entry is there once
 * in the end, and nobody ever sees an older list.
 */
import { join, Value } from 'conclave/recipes'
import { entropyOf, type Recipe } from '../recipe.ts'

const refusal = new Error('the function refuses')

export const recipe: Recipe = (run) => {
  /** The list that each entry's update has returned. */
  const added = new Map<string, readonly string[]>()
  const initial: readonly string[] = []
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const list = await app.value('list', { initial })
      let seenCount = 0
      let ownCount = 0
      let entryCount = 0
      const add = async (): Promise<void> => {
        const entry = `${member.id}.${(entryCount += 1)}`
        const [isFailing, isSlow, isAlone] = [0, 1, 2].map(() => random.integer(1, 6) === 1)
        const append = (entries: readonly string[]): readonly string[] => {
          if (isFailing) throw refusal
          return [...entries, entry]
        }
        const slowly = (entries: readonly string[]): Promise<readonly string[]> =>
          clock.sleep(random.integer(1, 20)).then(() => append(entries))
        const call = isAlone ? { signal: new AbortController().signal } : undefined
        const updated = await list
          .update(isSlow ? slowly : append, call)
          .catch((error: unknown) => {
            if (error !== refusal) throw error
          })
        run.require(isFailing === (updated === undefined), 'an update gets only its own error')
        if (updated === undefined) return
        added.set(entry, updated)
        run.note(`member ${member.id} added entry ${updated.length}`)
        run.require(updated.at(-1) === entry, 'an update returns what it has written')
        run.require(list.current.includes(entry), 'a member sees its own update at once')
        run.require(updated.length > ownCount, 'the updates of a member keep their order')
        ownCount = updated.length
      }
      while (!member.quiet.aborted) {
        await Promise.all(Array.from({ length: random.integer(1, 5) }, add))
        for (let look = 0; look < 5; look += 1) {
          run.require(list.current.length >= seenCount, 'the value never goes back')
          seenCount = list.current.length
          await clock.sleep(random.integer(1, 100))
        }
      }
      await app.close()
    },
    check: async (session) => {
      const list = new Value(session, '/app/values/list', { initial })
      await list.ready()
      run.require(added.size > 0, 'somebody adds an entry')
      run.require(
        [...list.current].sort().join() === [...added.keys()].sort().join(),
        `each of ${added.size} entries is there once, but there are ${list.current.length}`,
      )
      for (const [entry, updated] of added) {
        const isPrefix = updated.every((one, at) => one === list.current[at])
        run.require(isPrefix, `the update of ${entry} has returned a list that was committed`)
      }
      await list.close()
    },
  }
}
