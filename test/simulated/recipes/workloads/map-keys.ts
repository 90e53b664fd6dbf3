/**
 * Members race to take tickets, and each changes the keys of its own prefix without awaiting that. Safety: each ticket
 * has exactly one taker, and linearizable reads, `keys`, `entries` and `ttl` agree with the member's own model.
 */
import { join, type SharedMap } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

const ttlMs = 3_600_000
const patient = { timeoutMs: Infinity }
const linearizable = { ...patient, read: 'linearizable' } as const

async function changeOwn(run: Run, map: SharedMap<number>, member: Member): Promise<void> {
  const { id, clock, random, quiet } = member
  const own = { ...linearizable, prefix: `m${id}` }
  const model = new Map<string, number>()
  const agree = (what: string, found: Iterable<unknown>, wanted: Iterable<unknown>): void => {
    const [one, other] = [found, wanted].map((all) => Array.from(all, String).sort().join(' '))
    run.require(one === other, `${what} of ${id} gives [${other}], not [${one}]`)
  }
  for (let value = 0; !quiet.aborted; value += 1) {
    // A key with a slash is stored under its digest.
    const key = `${own.prefix}${random.chance(0.5) ? ':' : '/'}${random.integer(0, 2)}`
    const written = map.set(key, value, { ...patient, ttlMs })
    model.set(key, value)
    const calls = [
      async () => agree('get', [await map.get(key, linearizable)], [value]),
      async () => agree('keys', await map.keys(own), model.keys()),
      async () => {
        const entries: unknown[] = []
        for await (const entry of map.entries(own)) entries.push(entry)
        agree('entries', entries, model)
      },
      async () => {
        const leftMs = (await map.ttl(key, linearizable)) ?? 0
        run.require(
          leftMs > ttlMs / 2 && leftMs <= ttlMs,
          `a new key has about its ttl, not ${leftMs}`,
        )
      },
      () => map.clear({ ...patient, prefix: own.prefix }).then(() => model.clear()),
    ]
    await Promise.all([written, calls[random.integer(0, calls.length - 1)]?.()])
    await clock.sleep(random.integer(1, 1_500))
  }
}

export const recipe: Recipe = (run) => {
  const [added, taken]: [number[], number[]] = [[], []]
  let lastTicket = 0
  const race = async (map: SharedMap<number>, { clock, quiet }: Member): Promise<void> => {
    while (!quiet.aborted) {
      const ticket = (lastTicket += 1)
      if (await map.add('ticket', ticket, patient)) added.push(ticket)
      // All wake at the same true time, so that they collide.
      await clock.sleep(1_000 - (run.clock.now() % 1_000))
      const got = await map.take('ticket', patient)
      if (got !== undefined) taken.push(got)
    }
  }
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      await Promise.all([race(app.map('m'), member), changeOwn(run, app.map('m'), member)])
      await app.close()
    },
    check: async () => {
      const [one, other] = [added, taken].map((all) => all.sort((a, b) => a - b).join())
      run.require(added.length > 0 && one === other, `each of ${one} is taken once, not ${other}`)
    },
  }
}
