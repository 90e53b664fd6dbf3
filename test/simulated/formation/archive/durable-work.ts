/** Runs durable work on every pod, and checks B12: no durable run starts twice, or loses its result. */
import { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import { Once, type OnceOptions } from 'conclave/recipes'
import type { Pod, Service } from '../recovery/service.ts'

/** All pods ask for the same key within this time, and now and then for an earlier one. */
const keyMs = 8_000
const pauseMs = 6_000

export class DurableWork {
  /** Set this once an operator has chosen other data, which voids the promise. */
  isOver = false
  readonly #service: Service
  readonly #random: Random
  readonly #options: OnceOptions
  readonly #started = new Set<string>()
  readonly #finished = new Set<string>()

  constructor(service: Service) {
    const { world } = service
    const random = new Random(world.random.integer(0, 2 ** 30), 'faults')
    let idCount = 0
    this.#service = service
    this.#random = random
    this.#options = {
      clock: {
        now: () => service.originMs + Math.floor(world.nowMs),
        sleep: (ms, signal) => world.sleep(ms, signal),
      },
      entropy: {
        fraction: () => random.integer(0, 999) / 1_000,
        id: () => String((idCount += 1)).padStart(32, '0'),
      },
      onError: () => undefined,
    }
    const busy = new WeakSet<Session>()
    const { onWritten } = world.oracle
    // Each session that writes also does durable work, until it ends.
    world.oracle.onWritten = (write) => {
      const { session, replica } = write
      const pod = service.pods.find((one) => one.replica === replica)
      onWritten(write)
      if (pod === undefined || busy.has(session)) return
      busy.add(session)
      this.#work(pod, session).catch(() => undefined)
    }
  }

  async #work({ replica }: Pod, session: Session): Promise<void> {
    const { world } = this.#service
    while (!this.isOver) {
      const age = this.#random.integer(0, 1) * this.#random.integer(0, 8)
      await this.#runOnce(session, `/once-${Math.floor(world.nowMs / keyMs) - age}`)
      await world.oracle.record(replica, session)
      await session.saved()
      world.covered.push('a confirmed write')
      await world.sleep(this.#random.integer(0, 2 * pauseMs))
    }
  }

  async #runOnce(session: Session, path: string): Promise<void> {
    const wasFinished = this.#finished.has(path)
    const run = (): string => {
      if (this.#started.has(path)) this.#fail(`${path} starts twice`)
      this.#started.add(path)
      this.#service.world.covered.push('a durable run')
      return path
    }
    const once = new Once(session, path, this.#options)
    const result = await once.run(run, { durable: true, interrupted: 'skip' })
    if (result === path) this.#finished.add(path)
    else if (wasFinished) this.#fail(`the result of ${path} is lost`)
  }

  #fail(why: string): void {
    if (!this.isOver) this.#service.referee.fail(`B12: ${why}`)
  }
}
