/**
 * Members distribute partitions. No partition ever has two owners whose signals have not aborted, and tokens rise. Some
 * members leave and join again, and some functions end by themselves or are slow to end.
 *
 * Liveness: after the faults all partitions are served, even if all functions of one member fail for ever.
 */
import { join, type App, type PartitionOwner } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe } from '../recipe.ts'

const count = 24
/** After the faults, a session may need its timeout to end, and a function that has failed its pause. */
const settleMs = 60_000

export const recipe: Recipe = (run) => {
  const owners = new Map<number, PartitionOwner<number>>()
  const ownedCount = (): number =>
    [...owners.values()].filter(({ signal }) => !signal.aborted).length
  /** The member in which all functions fail; there is none in half of the runs. */
  let sickId: number | undefined
  /** The members that still need the others. */
  let busyCount = 0

  const work = async (member: Member, owner: PartitionOwner<number>): Promise<void> => {
    const { partition, signal, token } = owner
    const former = owners.get(partition)
    run.require(former?.signal.aborted !== false, `partition ${partition} has one owner`)
    run.require(former === undefined || former.token < token, 'the token rises with each owner')
    if (member.id === sickId) throw new Error('this member cannot reach its database')
    owners.set(partition, owner)
    run.note(`member ${member.id} has partition ${partition}`)
    const { clock, random, quiet } = member
    if (random.chance(0.1) && !quiet.aborted) {
      await clock.sleep(random.integer(1, 5_000), signal)
      throw new Error('the function fails')
    }
    await new Promise<void>((resolve) => {
      if (signal.aborted) resolve()
      else signal.addEventListener('abort', () => resolve(), { once: true })
    })
    await clock.sleep(random.integer(0, 200))
  }

  const joinAs = async (member: Member): Promise<App> => {
    const { clock, random } = member
    const entropy = entropyOf(random)
    const onError = (): void => undefined
    const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
    const weight = random.pick([1, 1, 2])
    app.partitions('all', { count, weight }, (owner) => work(member, owner))
    return app
  }

  return {
    work: async (member) => {
      const { clock, random, quiet } = member
      busyCount += 1
      sickId ??= random.integer(1, 6)
      let app = await joinAs(member)
      while (!quiet.aborted) {
        await clock.sleep(random.integer(1, 10_000))
        if (random.chance(0.7)) continue
        run.note(`member ${member.id} leaves`)
        await app.close({ timeoutMs: 60_000 })
        app = await joinAs(member)
      }
      const untilMs = run.clock.now() + settleMs
      while (ownedCount() < count && run.clock.now() < untilMs) await run.clock.sleep(10)
      run.require(ownedCount() === count, `all partitions are owned, not only ${ownedCount()}`)
      busyCount -= 1
      while (busyCount > 0) await run.clock.sleep(10)
      await app.close({ timeoutMs: 60_000 })
    },
  }
}
