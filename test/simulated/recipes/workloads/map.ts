/**
 * Members share a map. Safety: no value is read after its time, an `add` has one winner, and each `update` counts once.
 * Liveness: every call ends, every key is won, and what has expired is swept.
 */
import { join, type SharedMap } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

const ttlMs = 700
const patient = { timeoutMs: Infinity }

interface Lease {
  readonly id: number
  /** Its write was committed between these true times. */
  readonly fromMs: number
  readonly upToMs: number
}

class History {
  readonly leases: Lease[] = []
  /** The member whose `add` has returned true, for each lasting key that was tried. */
  readonly winners = new Map<string, number | undefined>()
  updateCount = 0
  #lastId = 0
  readonly #run: Run

  constructor(run: Run) {
    this.#run = run
  }

  async lease(map: SharedMap<number>): Promise<void> {
    const { clock } = this.#run
    const id = (this.#lastId += 1)
    const fromMs = clock.now()
    if (!(await map.add('lease', id, { ttlMs, ...patient }))) return
    const upToMs = clock.now()
    for (const other of this.leases) {
      const isApart = Math.max(upToMs - other.fromMs, other.upToMs - fromMs) >= ttlMs
      this.#run.require(isApart, `leases ${other.id} and ${id} do not overlap`)
    }
    this.leases.push({ id, fromMs, upToMs })
    this.#run.note(`lease ${id}`)
  }

  async read(map: SharedMap<number>): Promise<void> {
    const beganMs = this.#run.clock.now()
    const id = await map.get('lease', patient)
    const { upToMs = Infinity } = this.leases.find((one) => one.id === id) ?? {}
    this.#run.require(beganMs < upToMs + ttlMs, `lease ${id} is not read after its time`)
  }

  async claim(map: SharedMap<number>, key: string, { id }: Member): Promise<void> {
    if (!this.winners.has(key)) this.winners.set(key, undefined)
    if (!(await map.add(key, id, patient))) return
    this.#run.require(this.winners.get(key) === undefined, `${key} has one winner`)
    this.winners.set(key, id)
  }

  async count(map: SharedMap<number>): Promise<void> {
    const count = await map.update('count', (old = 0) => old + 1, patient)
    this.updateCount += 1
    const read = await map.get('count', patient)
    this.#run.require(read !== undefined && read >= count, 'a member reads its own write')
  }
}

export const recipe: Recipe = (run) => {
  const history = new History(run)
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const map = app.map<number>('m')
      while (!member.quiet.aborted) {
        const round = Math.floor(run.clock.now() / 1_000)
        const calls = [
          () => history.lease(map),
          () => history.read(map),
          () => history.claim(map, `round ${round}`, member),
          () => history.count(map),
          () => map.set(`brief ${random.integer(0, 50)}`, 0, { ttlMs, ...patient }),
        ]
        await Promise.all(calls.filter(() => random.chance(0.5)).map((call) => call()))
        // All wake at the same true time, so that they collide.
        await clock.sleep(500 - (run.clock.now() % 500))
      }
      await app.close()
    },
    check: async (session) => {
      const app = await join(() => Promise.resolve(session), '/app', { clock: run.clock })
      const map = app.map<number>('m')
      const count = (await map.get('count', { read: 'linearizable' })) ?? 0
      run.require(count === history.updateCount, `${history.updateCount} updates count ${count}`)
      run.require(history.leases.length > 0, 'somebody gets the lease')
      for (const [key, winner] of history.winners) {
        run.require(winner !== undefined && winner === (await map.get(key)), `${key} is won`)
      }
      await run.clock.sleep(25_000)
      const keyCount = (await app.stores())[0]?.keyCount
      const keys = '/app/maps/m/keys'
      const stored = (await session.countDescendants(keys)) - (await session.children(keys)).length
      const lasting = history.winners.size + Math.sign(count)
      run.require(stored === lasting, `${lasting} of ${stored} keys are left after the sweep`)
      run.require(keyCount === stored, `the size ${keyCount} is that of ${stored} keys`)
    },
  }
}
