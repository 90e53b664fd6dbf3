/**
 * Members issue numbers under a lock: they read the last one, ignore their signal for a while, and store the next one in a map,
 * a value and a counter.
 *
 * Safety: no write of an owner takes effect after the next owner has begun, and no two calls resolve with the same number.
 * Liveness: each member issues a number after the faults.
 */
import { join, type App, type Value } from 'conclave/recipes'
import type { Member, Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const issued = new Set<number>()
  let lastToken = 0n
  const issue = async (member: Member, app: App, value: Value<number>): Promise<void> => {
    const [map, counter] = [app.map<number>('invoices'), app.counter('invoices')]
    const read = async (): Promise<readonly [number, number, number]> => {
      await value.ready()
      return [(await map.get('last')) ?? 0, value.current, await counter.get()]
    }
    const number = await app.lock('invoices', async ({ token }) => {
      if (token > lastToken) lastToken = token
      const session = await app.session()
      const before = await read()
      // Sometimes for longer than a session outlives a partition.
      await member.clock.sleep(member.random.chance(0.2) ? 20_000 : member.random.integer(1, 500))
      const after = await read()
      const isUndisturbed = before.join() === after.join()
      // Only the end of this session lets another owner write.
      run.require(
        isUndisturbed || session.certain().aborted,
        `only the owner writes: ${before.join()} became ${after.join()}`,
      )
      const next = before[0] + 1
      const isLate = token < lastToken
      const writes = await Promise.allSettled([
        map.set('last', next, { timeoutMs: Infinity }),
        value.update(() => next),
        counter.add(1),
      ])
      const hasWritten = writes.some(({ status }) => status === 'fulfilled')
      run.require(!isLate || !hasWritten, `the owner with token ${token} writes after a later one`)
      for (const write of writes) if (write.status === 'rejected') throw write.reason
      return next
    })
    run.note(`member ${member.id} has issued ${number}`)
    run.require(!issued.has(number), `${number} is issued once`)
    issued.add(number)
  }
  return {
    work: async (member) => {
      const { clock, entropy } = member
      const onError = (error: unknown): void => run.note(`member ${member.id}: ${String(error)}`)
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
      const value = await app.value('invoices', { initial: 0, parse: Number })
      for (;;) {
        const isQuiet = member.quiet.aborted
        const hasIssued = await issue(member, app, value).then(() => true, onError)
        if (hasIssued === true && isQuiet) break
        await clock.sleep(member.random.integer(1, 500))
      }
      await app.close({ timeoutMs: 60_000 })
    },
  }
}
