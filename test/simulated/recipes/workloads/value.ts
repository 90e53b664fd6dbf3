/** Members add entries to a shared list. Each entry is there once in the end, and nobody ever sees an older list. */
import { join, Value } from 'conclave/recipes'
import { entropyOf, type Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const added: string[] = []
  const initial: readonly string[] = []
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const list = await app.value('list', { initial })
      let seenCount = 0
      while (!member.quiet.aborted) {
        const entry = `${member.id}.${added.length}`
        const updated = await list.update((entries) => [...entries, entry])
        added.push(entry)
        run.note(`member ${member.id} added entry ${updated.length}`)
        run.require(updated.at(-1) === entry, 'an update returns what it has written')
        run.require(list.current.includes(entry), 'a member sees its own update at once')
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
      run.require(added.length > 0, 'somebody adds an entry')
      run.require(
        [...list.current].sort().join() === [...added].sort().join(),
        `each of ${added.length} entries is there once, but there are ${list.current.length}`,
      )
      await list.close()
    },
  }
}
