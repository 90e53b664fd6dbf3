/** Members count together. In the end the counter has exactly what they have added, even after lost replies. */
import { Counter, join } from 'conclave/recipes'
import { entropyOf, type Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  let added = 0
  let callCount = 0
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const counter = app.counter('n')
      while (!member.quiet.aborted) {
        const amounts = Array.from({ length: random.integer(1, 3) }, () => random.integer(-3, 9))
        const results = await Promise.all(amounts.map((by) => counter.add(by)))
        added += amounts.reduce((sum, by) => sum + by, 0)
        callCount += amounts.length
        run.note(`member ${member.id} added ${amounts.join(', ')}: ${results.join(', ')}`)
        await clock.sleep(random.integer(1, 300))
      }
      await app.close()
    },
    check: async (session) => {
      const count = await new Counter(session, '/app/counters/n').get()
      run.require(callCount > 0, 'somebody counts')
      run.require(count === added, `the counter has ${count}, and ${added} was added`)
    },
  }
}
