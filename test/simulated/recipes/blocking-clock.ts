/**
 * The clock of a member whose code can block the event loop. Virtual time cannot pass inside a function, so `block` sets this
 * clock ahead, and stops the member's timers and sessions until the true time has caught up. The microtasks that follow the
 * block therefore see the later time, and nothing else has happened, as in a real process.
 */
import type { Clock } from 'conclave/recipes'
import type { Member, Run } from './recipe.ts'

export class BlockingClock implements Clock {
  readonly #run: Run
  readonly #member: Member
  #untilMs = 0
  /** Set during a block. It resolves at its end. */
  #unblocked: Promise<void> | undefined

  constructor(run: Run, member: Member) {
    this.#run = run
    this.#member = member
  }

  readonly monotonic = (): number => Math.max(this.#run.elapsedMs(), this.#untilMs)

  now(): number {
    return this.#member.clock.now() + Math.floor(this.#leadMs)
  }

  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    await this.#member.clock.sleep(ms + this.#leadMs, signal)
    while (this.#unblocked !== undefined) await this.#unblocked
  }

  /** Blocks for this long, unless a fault has stopped the member already. */
  block(ms: number): void {
    const resume = this.#unblocked === undefined ? this.#member.block() : undefined
    if (resume === undefined && this.#unblocked === undefined) return
    this.#run.note(`member ${this.#member.id} blocks for ${ms} ms`)
    this.#untilMs = this.monotonic() + ms
    if (resume === undefined) return
    this.#unblocked = this.#catchUp(resume)
    // It rejects if the run ends meanwhile.
    this.#unblocked.catch(() => undefined)
  }

  get #leadMs(): number {
    return this.monotonic() - this.#run.elapsedMs()
  }

  async #catchUp(resume: () => void): Promise<void> {
    while (this.#leadMs > 0) await this.#run.clock.sleep(this.#leadMs)
    this.#unblocked = undefined
    resume()
  }
}
