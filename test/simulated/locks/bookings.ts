/**
 * Owners that leave their writes unawaited. Each reads a count, begins to raise it through a recipe, and ends at once.
 * If the write succeeds, it must have found what its owner had read: otherwise that owner has missed a predecessor's write.
 */
import type { Random } from '@conclave/sim'
import type { App } from 'conclave/recipes'
import type { Stage } from './workload.ts'

/** Each has its own counts. */
const owners = ['lock', 'semaphore', 'once'] as const
const failure = new Error('the booking ends early')

interface Count {
  get(): Promise<number>
  raise(call: { timeoutMs: number | undefined }): Promise<number>
}

export class Bookings {
  readonly #stage: Stage
  readonly #app: App
  readonly #random: Random

  constructor(stage: Stage, app: App, random: Random) {
    this.#stage = stage
    this.#app = app
    this.#random = random
  }

  /** Books until the faults have ended. `onError` judges the errors of the calls. */
  async work(onError: (error: unknown) => void): Promise<void> {
    const { clock, quiet } = this.#stage
    while (!quiet.aborted) {
      await this.#own().catch((error: unknown) => error === failure || onError(error))
      await clock.sleep(this.#random.pick([1, 1, 200, 1_500]))
    }
  }

  async #own(): Promise<unknown> {
    const [app, random] = [this.#app, this.#random]
    const owner = random.pick(owners)
    const call = { timeoutMs: random.pick([undefined, undefined, 2_000]) }
    // A `once` gets a next owner only by failing.
    const fails = owner === 'once' || random.chance(0.3)
    const book = async (): Promise<void> => {
      await this.#book(owner)
      if (fails) throw failure
    }
    if (owner === 'once') return app.once('seats', book, call)
    if (owner === 'semaphore') return app.semaphore('seats', 1, book, call)
    if (random.chance(0.7))
      return app.lock('seats', book, { ...call, awaitRelease: random.chance(0.8) })
    const held = await app.acquire('seats', call)
    return book().finally(held.release)
  }

  async #book(owner: string): Promise<void> {
    const [random, { note, require }] = [this.#random, this.#stage]
    const recipe = random.pick(['map', 'counter'] as const)
    const count = this.#countOf(recipe, owner)
    const seen = await count.get()
    note(`${this.#app.id} books ${recipe} ${seen + 1} under the ${owner}`)
    // Behind another write, the owner's waits in the queue of its recipe.
    if (random.chance(0.7)) {
      this.#app.map('seats').set(this.#app.id, seen).catch(ignore)
      await this.#stage.clock.sleep(0)
    }
    count.raise({ timeoutMs: random.pick([undefined, undefined, 1]) }).then((sum) => {
      const rule = `L8: the owner of the ${owner} has read ${seen} in the ${recipe}, so its write gives ${seen + 1}, not ${sum}`
      require(sum === seen + 1, rule)
    }, ignore)
  }

  #countOf(recipe: 'map' | 'counter', name: string): Count {
    const [map, counter] = [this.#app.map<number>('seats'), this.#app.counter(name)]
    return recipe === 'map'
      ? {
          get: async () => (await map.get(name)) ?? 0,
          raise: (call) => map.increment(name, 1, call),
        }
      : { get: () => counter.get(), raise: (call) => counter.add(1, call) }
  }
}

function ignore(): void {
  // A write may fail, or end with an unknown outcome. The next owner's result shows if it has taken effect too late.
}
