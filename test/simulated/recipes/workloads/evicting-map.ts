/**
 * Members write more keys than an evicting map holds. Safety: no read returns a value that was overwritten or deleted before it
 * began, and the map keeps its size. Liveness: every write succeeds.
 */
import { join, type App, type SharedMap } from 'conclave/recipes'
import { entropyOf, type Recipe, type Run } from '../recipe.ts'

const limits = { maxKeys: 6, maxBytes: 400, evict: true }
const keyCount = 14
const maxPadding = 100
const maxEntryBytes = maxPadding + 20
const writesPerRound = 2
const patient = { timeoutMs: Infinity }

type Value = readonly [id: number, padding: string]

/** Calls are ordered by a counter, because several can begin and end in one millisecond. */
interface Write {
  readonly key: string
  readonly began: number
  ended: number
}

class History {
  readonly memberIds = new Set<number>()
  hitCount = 0
  readonly #writes: Write[] = []
  #step = 0
  readonly #run: Run

  constructor(run: Run) {
    this.#run = run
  }

  async write(key: string, act: (id: number) => Promise<unknown>): Promise<void> {
    const write = { key, began: (this.#step += 1), ended: Infinity }
    await act(this.#writes.push(write) - 1)
    write.ended = this.#step += 1
  }

  async read(map: SharedMap<Value>, key: string): Promise<void> {
    const began = (this.#step += 1)
    const [id] = (await map.get(key, { read: 'linearizable', ...patient })) ?? []
    if (id === undefined) return
    this.hitCount += 1
    const { key: ownKey, ended = 0 } = this.#writes[id] ?? {}
    const isOverwritten = this.#writes.some(
      (other) => other.key === key && other.began > ended && other.ended < began,
    )
    this.#run.require(ownKey === key && !isOverwritten, `write ${id} is the latest of ${key}`)
  }

  /** Each other member can have one batch that the last writer has not seen. */
  async checkSize(
    app: App,
    unseenCount = (this.memberIds.size - 1) * writesPerRound,
  ): Promise<void> {
    const { keyCount: count = 0, bytes } = (await app.stores(patient))[0] ?? {
      keyCount: 0,
      bytes: 0,
    }
    const fits =
      count <= limits.maxKeys + unseenCount &&
      bytes <= limits.maxBytes + unseenCount * maxEntryBytes
    this.#run.require(fits, `${count} keys with ${bytes} bytes are within the limits`)
  }
}

export const recipe: Recipe = (run) => {
  const history = new History(run)
  return {
    work: async (member) => {
      const { clock, random } = member
      history.memberIds.add(member.id)
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const map = app.map<Value>('m', limits)
      const anyKey = (): string => `k${random.integer(1, keyCount)}`
      const write = (key: string): Promise<void> =>
        history.write(key, (id) => {
          if (random.chance(0.1)) return map.delete(key, patient)
          const ttlMs = random.chance(0.3) ? random.integer(500, 20_000) : undefined
          return map.set(key, [id, 'x'.repeat(random.integer(0, maxPadding))], {
            ttlMs,
            ...patient,
          })
        })
      while (!member.quiet.aborted) {
        const writes = Array.from({ length: random.integer(1, writesPerRound) }, anyKey).map(write)
        await Promise.all([...writes, history.read(map, anyKey()), history.read(map, anyKey())])
        await history.checkSize(app)
        // All wake at the same true time, so that they collide.
        await clock.sleep(1_500 - (run.clock.now() % 1_500))
      }
      await app.close()
    },
    check: async (session) => {
      const app = await join(() => Promise.resolve(session), '/app', { clock: run.clock })
      const map = app.map<Value>('m', limits)
      await session.sync()
      await history.write('last', (id) => map.set('last', [id, '']))
      await history.checkSize(app, 0)
      for (let at = 1; at <= keyCount; at += 1) await history.read(map, `k${at}`)
      run.require(history.hitCount > 0, 'some reads find their key')
      const keys = '/app/maps/m/keys'
      const stored = (await session.countDescendants(keys)) - (await session.children(keys)).length
      const counted = (await app.stores())[0]?.keyCount
      run.require(counted === stored, `the size ${counted} is that of ${stored} keys`)
    },
  }
}
