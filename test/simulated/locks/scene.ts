/** A small service for one directed test of the lock table, in virtual time. */
import { Random } from '@conclave/sim'
import { join, type App, type HeldLock } from 'conclave/recipes'
import { onTestFinished } from 'vitest'
import { entropyOf } from '../recipes/recipe.ts'
import { Process, type ProcessKind } from './processes.ts'
import { World, type Shape } from './world.ts'

export interface Member {
  readonly app: App
  readonly process: Process
}

/** A call of `acquire` that may still wait. */
export interface Wish {
  held?: HeldLock
  error?: unknown
  /** The time from the call until the grant. */
  waitedMs?: number
}

export class Scene extends World {
  #memberCount = 0

  /** Starts the peers, and closes them after the test. */
  static async start(shape: Partial<Shape>): Promise<Scene> {
    const scene = new Scene(1, { peerCount: 1, hasBucket: false, latencyMs: 0.25, ...shape })
    onTestFinished(() => scene.close())
    await Promise.all(scene.ids.map((id) => scene.start(id)))
    await Promise.all(scene.ids.map((id) => scene.machine(id).ready()))
    await scene.clock.sleep(3_000)
    return scene
  }

  /** The machines that do not lead, in the order of their ids. */
  get followers(): number[] {
    return this.ids.filter((id) => id !== this.leader)
  }

  /** Joins on this machine. Without `knowsTable`, its locks are znodes. */
  async join(machine: number, kind: ProcessKind = 'port', knowsTable = true): Promise<Member> {
    const process = new Process(this, machine, kind)
    const entropy = entropyOf(new Random((this.#memberCount += 1), 'workload'))
    const options = { clock: this.clock, entropy, onError: () => undefined }
    const app = await join(() => process.connect(knowsTable), '/shop', options)
    await app.lock('first', () => undefined).catch(() => undefined)
    return { app, process }
  }

  /** Asks for a lock. Only the caller of `acquire` is bound by its handle, so the test itself is not. */
  wish({ app }: Member, name: string): Wish {
    const [wish, sinceMs]: [Wish, number] = [{}, this.clock.now()]
    void Promise.resolve()
      .then(() => app.acquire(name))
      .then(
        (held) => Object.assign(wish, { held, waitedMs: this.clock.now() - sinceMs }),
        (error: unknown) => (wish.error = error),
      )
    return wish
  }

  /** Returns a lock at the moment of its grant. */
  take({ app }: Member, name: string): Promise<HeldLock> {
    return Promise.resolve().then(() => app.acquire(name))
  }

  /** Kills these machines together, and starts them again. */
  async reboot(...ids: number[]): Promise<void> {
    for (const id of ids) this.machine(id).crash()
    await Promise.all(ids.map((id) => this.start(id)))
  }

  /** Lets time pass. Returns true if both have the lock at some moment. */
  async overlaps(held: HeldLock, wish: Wish, forMs = 60_000): Promise<boolean> {
    for (let ms = 0; ms < forMs && wish.held === undefined; ms += 50) await this.clock.sleep(50)
    return wish.held !== undefined && !held.signal.aborted
  }

  /** Cuts the replicas off from the bucket, and lets the spare machine take over. */
  async takeOver(): Promise<void> {
    for (const id of this.ids) this.cutFromBucket.add(id)
    this.setLinks(this.spare, this.ids, false)
    this.replaceDisk(this.spare)
    await this.start(this.spare)
    await this.machine(this.spare).ready()
  }
}
