/** One process of the service, from its `join` to its death. */
import type { Session } from 'conclave'
import { join, type App, type Queue, type QueueJob } from 'conclave/recipes'
import type { TestEnsemble } from '@conclave/testing'
import { losingReplies, type Fate } from '../../lost-replies.ts'
import { hang } from '../../members-of.ts'
import { entropyFor } from './entropy.ts'
import { checkReport } from './final-checks.ts'
import type { Ledger } from './ledger.ts'
import { defaultAttempts, queueNames, type QueueName } from './plan.ts'

/** No row of crashes fails a job. */
const retry = { attempts: defaultAttempts, backoffMs: 50, crashes: 1_000 }
const ignore = (): void => undefined

export class Process {
  readonly name: string
  /** The times in which it may have been unable to save an outcome. */
  readonly troubles: { readonly fromMs: number; toMs: number }[] = []
  isDead = false
  readonly #group: TestEnsemble
  readonly #ledger: Ledger
  #app!: App
  #session!: Session
  #diesAtWrite: PromiseWithResolvers<void> | undefined

  constructor(name: string, group: TestEnsemble, ledger: Ledger) {
    this.name = name
    this.#group = group
    this.#ledger = ledger
  }

  async start(lossRate: number): Promise<this> {
    const losses = entropyFor(`losses of ${this.name}`, this.#group.seed)
    const fate = (): Fate => {
      // The write is sent first.
      this.#diesAtWrite?.resolve()
      const fraction = losses.fraction()
      if (fraction >= lossRate) return 'answered'
      return fraction < lossRate / 3 ? 'request-lost' : 'reply-lost'
    }
    const connect = async (): Promise<Session> => {
      if (this.isDead) await hang()
      this.#session = await this.#group.peer(1).session()
      if (this.isDead) return this.#session.close().then(hang)
      return losingReplies(this.#session, fate)
    }
    this.#app = await join(connect, '/shop', {
      id: this.name,
      clock: this.#group.clock,
      entropy: entropyFor(this.name, this.#group.seed),
      onError: (error, work) => this.isDead || checkReport(this.#ledger, this, error, work),
    })
    return this
  }

  queue(name: QueueName): Queue<string, string> {
    return this.#app.queue(name)
  }

  session(): Promise<Session> {
    return this.#app.session()
  }

  work(fn: (job: QueueJob<string>) => Promise<string>, concurrency: number): void {
    for (const name of queueNames) this.queue(name).work(fn, { concurrency, retry })
  }

  /** Never returns if the process dies meanwhile. */
  async sleep(ms: number): Promise<void> {
    await this.#group.clock.sleep(ms).catch(hang)
    if (this.isDead) await hang()
  }

  /** Ends its session at once, and opens no other. Its functions never go on. */
  crash(): void {
    this.#ledger.note(undefined, `${this.name} is dead`)
    this.isDead = true
    this.#beginTrouble()
    this.#session.close().catch(ignore)
  }

  /** Crashes between its next write and the reply, or else after a second. */
  async crashAtWrite(): Promise<void> {
    this.#diesAtWrite = Promise.withResolvers()
    await Promise.race([this.#diesAtWrite.promise, this.sleep(1_000)])
    this.crash()
  }

  async loseSession(): Promise<void> {
    const trouble = this.#beginTrouble()
    await this.#group.expireSession(this.#session)
    trouble.toMs = this.#ledger.nowMs
  }

  /** Closes its app, and exits. Only a step that outlasts the grace period may run again. */
  async close(graceMs: number): Promise<void> {
    const trouble = this.#beginTrouble(graceMs)
    await this.#app.close({ graceMs, timeoutMs: graceMs + 200 }).catch(ignore)
    if (this.#ledger.nowMs < trouble.fromMs) this.troubles.splice(this.troubles.indexOf(trouble), 1)
    this.#ledger.note(undefined, `${this.name} has exited`)
    this.isDead = true
    await this.#session.close().catch(ignore)
  }

  #beginTrouble(inMs = 0): { readonly fromMs: number; toMs: number } {
    const trouble = { fromMs: this.#ledger.nowMs + inMs, toMs: Infinity }
    this.troubles.push(trouble)
    return trouble
  }
}
