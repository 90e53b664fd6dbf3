/** What the processes do: short and long locks of a few names, tries, readers, handles, writes of all kinds, and revocations. */
import type { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import { join, Lock, type App, type Clock, type Owner } from 'conclave/recipes'
import { entropyOf } from '../recipes/recipe.ts'
import { Bookings } from './bookings.ts'
import type { Faults } from './faults.ts'
import type { Process } from './processes.ts'
import { forcedName, type Referee } from './referee.ts'

export const names = ['a', 'b', 'c', forcedName]
/** What a call may reject with. */
const expectedCodes = /^(SESSION_\w+|PEER_\w+|TIMEOUT|LOCK_LOST|ABORTED)$/

export interface Stage {
  readonly clock: Clock
  readonly referee: Referee
  readonly faults: Faults
  /** Aborts when the faults have ended. */
  readonly quiet: AbortSignal
  readonly note: (line: string) => void
  readonly require: (condition: boolean, rule: string) => void
}

export class Worker {
  readonly #stage: Stage
  readonly #process: Process
  readonly #random: Random
  readonly #who: string

  constructor(stage: Stage, process: Process, random: Random) {
    this.#stage = stage
    this.#process = process
    this.#random = random
    this.#who = `process ${process.id} (${process.kind})`
  }

  /** Works until the faults have ended, and then takes each lock once more. Returns its app, which has no lock then. */
  async work(knowsTable: boolean): Promise<App> {
    const { clock, quiet } = this.#stage
    const options = { clock, entropy: entropyOf(this.#random), onError: () => undefined }
    const connect = (): Promise<Session> => this.#process.connect(knowsTable)
    const app = await join(connect, '/shop', { ...options, id: this.#who })
    const loop = async (): Promise<void> => {
      while (!quiet.aborted) {
        await this.#act(app).catch((error: unknown) => this.#onError(error, knowsTable))
        await clock.sleep(this.#random.pick([1, 50, 200, 800]))
      }
    }
    const bookings = new Bookings(this.#stage, app, this.#random)
    const book = bookings.work((error) => this.#onError(error, knowsTable))
    await Promise.all([loop(), loop(), loop(), book])
    for (const name of knowsTable ? names : []) {
      const failed = (error: unknown): void => this.#onError(error, true)
      while ((await app.lock(name, () => true).catch(failed)) !== true) await clock.sleep(500)
    }
    return app
  }

  async #act(app: App): Promise<unknown> {
    const [random, { referee, clock }] = [this.#random, this.#stage]
    const name = random.pick(names)
    const call = { timeoutMs: random.pick([undefined, undefined, 3, 2_000]) }
    const own = (isShared: boolean) => async (owner: Owner) =>
      this.#own(name, owner, isShared, app.session())
    switch (random.pick(['lock', 'lock', 'lock', 'try', 'read', 'class', 'holder', 'force'])) {
      case 'try':
        return app.tryLock(name, own(false))
      case 'read':
        return app.readLock(name, own(true), call)
      case 'class': {
        const session = await app.session()
        const options = { clock, entropy: entropyOf(random), onError: () => undefined }
        const lock = new Lock(session, `/shop/locks/${name}`, options)
        return lock.run((held) => this.#own(name, held, false, Promise.resolve(session)), call)
      }
      case 'holder':
        // A process without the table sees only the logged locks.
        if ((await app.session()).locks === undefined) return undefined
        return referee.checkHolder(name, () => app.holder(name, { timeoutMs: 20_000 }))
      case 'force':
        return app.forceRelease(forcedName, { timeoutMs: 20_000 })
      default:
        return app.lock(name, own(false), { ...call, awaitRelease: random.chance(0.8) })
    }
  }

  /** Reads a znode, works for some time whatever its signal says, and writes the znode in the session that has the lock. */
  async #own(name: string, owner: Owner, isShared: boolean, of: Promise<Session>): Promise<void> {
    const [random, { referee, faults, clock, quiet, note }] = [this.#random, this.#stage]
    of.catch(() => undefined)
    note(`${this.#who} ${isShared ? 'reads' : 'has'} ${name} with ${owner.token}`)
    referee.onOwner(name, { owner, isShared, who: this.#who })
    const isHit = faults.onGrant(this.#process)
    const session = await of
    const read = isShared || random.chance(0.3) ? undefined : session.get(`/data/${name}`)
    const version = (await read)?.stat.version
    const ms = random.pick(
      isHit ? [0, 300, 4_000, 14_000, 30_000] : [0, 0, 0, 10, 10, 100, 300, 1_200],
    )
    if (ms > 0) await clock.sleep(ms, quiet).catch(() => undefined)
    if (version === undefined) return
    const isGuarded = name === forcedName || random.chance(0.3)
    const txn = (isGuarded ? session.txn().guard(owner) : session.txn()).set(`/data/${name}`, '')
    txn.create(`/journal/${name}-${owner.token}-${version}-`, '', { sequential: true })
    const how = random.pick(['awaited', 'awaited', 'forgotten', 'cancelled'])
    const written = txn.commit({ timeoutMs: how === 'cancelled' ? 1 : undefined }).then(
      () => undefined,
      (error: unknown) => {
        const isRefused = (error as { code?: string }).code === 'NO_NODE' && name !== forcedName
        this.#stage.require(!isRefused || owner.signal.aborted, `L7: the guard of ${name} holds`)
      },
    )
    if (how !== 'forgotten') await written
  }

  #onError(error: unknown, knowsTable: boolean): void {
    const { code = '' } = error as { code?: string }
    const isExpected = expectedCodes.test(code) || (!knowsTable && code === 'NO_AUTH')
    this.#stage.note(`${this.#who}: ${String(error).slice(0, 160)}`)
    this.#stage.require(isExpected, `a call does not fail with ${String((error as Error).stack)}`)
  }
}
