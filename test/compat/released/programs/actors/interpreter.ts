/** Runs a program in the test kit, and returns what its user can observe. It is bundled with the sources of each version. */
import { join, type App, type JoinOptions, type Work } from 'conclave/recipes'
import type { TestEnsemble } from 'conclave/testing'
import { codeOf, ignore, observed, type Observations, type Observer } from '../observer.ts'
import { restartProcess, signalledProcess } from '../stand-ins.ts'
import { runCallback, type Context } from './callback.ts'
import { isOneOf, tasks, type Actor, type Program, type Signal } from './program.ts'

interface Owned {
  readonly signal: AbortSignal
  readonly token?: bigint
  readonly release?: () => Promise<void>
}
type Callback = (owner: Owned) => Promise<void>
type Task = Work & { history?: (...key: never[]) => Promise<readonly { readonly state: string }[]> }

const observedMs = 45_000

export function interpret(program: Program, seed: number): Promise<Observations> {
  return observed(seed, (observer) => new Execution(program, observer).run())
}

/** The callbacks of tasks begin at random times before time 0, and wait for it. */
class Execution {
  readonly #program: Program
  readonly #observer: Observer
  readonly #group: TestEnsemble
  readonly #tokens: bigint[] = []
  readonly #tasks = new Map<string, Task>()
  readonly #cancel = new AbortController()

  constructor(program: Program, observer: Observer) {
    this.#program = program
    this.#observer = observer
    this.#group = observer.group
  }

  async run(): Promise<void> {
    const onError = (error: unknown, work: string): void =>
      this.#record(/a\d-\d/.exec(work)?.[0] ?? 'app', `onError ${codeOf(error)}`, 'called')
    const app = await this.#join(this.#observer.optionsOf('own', onError))
    const other = await join(this.#group.peer(2), '/shop', this.#observer.optionsOf('other'))
    await app.lock('first', ignore)
    if (this.#program.attachesProperties)
      this.#record('app', 'read-only properties', readOnlyProperties(app))
    const copies = this.#program.actors.flatMap((actor, index) =>
      Array.from({ length: actor.count }, (_, copy) => [`a${index}-${copy}`, actor] as const),
    )
    for (const [name, actor] of copies) this.#act(name, actor, app, other).catch(ignore)
    await this.#until(this.#program.eventAtMs)
    await this.#disturb(
      app,
      other,
      copies.map(([name]) => name),
    )
    await this.#until(14_000)
    other.topic('news').publish(1).catch(ignore)
    await this.#until(observedMs)
    this.#record('app', 'distinct tokens', new Set(this.#tokens).size === this.#tokens.length)
    this.#observer.recordHealth(app)
  }

  #join(options: JoinOptions): Promise<App> {
    const [{ signal, close }, peer] = [this.#program, this.#group.peer(1)]
    if (signal === undefined) return join(peer, '/shop', options)
    restartProcess(peer)
    const source = signal.ownsPeer
      ? ({ dir: 'unused', ensemble: 'standalone' } as const)
      : peer.session.bind(peer)
    const closeOnSignals = signal.limitsOf === 'listener' || close
    return join(source, '/shop', { ...options, closeOnSignals })
  }

  #sendSignal(app: App, { listener, limitsOf }: Signal): void {
    const flush = ({ signal }: Owned): Promise<void> => this.#group.clock.sleep(250, signal)
    const stop = async (): Promise<void> => {
      if (listener === 'lock')
        await this.#observer.observe('listener', 'lock', app.lock('ledger', flush))
      await app.close(limitsOf === 'listener' ? this.#program.close : undefined)
    }
    if (listener !== undefined)
      signalledProcess.once('SIGTERM', () => this.#observe('app', 'close', stop()))
    signalledProcess.once('ended', (code) => this.#record('app', 'exit code', code))
    signalledProcess.emit('SIGTERM', 'SIGTERM')
  }

  /** Runs one copy of an actor. After the event, the other process asks for the same name. */
  async #act(name: string, actor: Actor, app: App, other: App): Promise<void> {
    const { recipe, contendedMs, timeoutMs, maxRunMs } = actor
    const reads = actor.steps.some(({ action }) => action === 'readSharedSubscription')
    const subscription = reads ? await app.topic('news').subscribe() : undefined
    const callback = this.#callbackOf(actor, { app, name, subscription })
    const succeed = async (): Promise<void> => this.#record(name, 'successor', 'ran')
    if (isOneOf(recipe, tasks)) {
      this.#tasks.set(name, await this.#startTask(app, name, actor, callback))
      await this.#until(2_500)
      // Otherwise chance decides which of two running processes gets the work.
      if (recipe !== 'lead' && this.#program.close === undefined) await this.#until(30_000)
      const next = await this.#startTask(
        other,
        name,
        actor,
        recipe === 'lead' || this.#program.close ? succeed : async () => undefined,
      )
      await this.#until(observedMs - 1_000)
      const history = await next.history?.(...((recipe === 'schedules' ? ['key'] : []) as never[]))
      this.#record(name, 'first attempt', history?.at(-1)?.state)
      return
    }
    const rival = recipe === 'once' || recipe === 'semaphore' ? recipe : 'lock'
    if (contendedMs !== undefined)
      call(other, rival, name, () => this.#until(contendedMs), {}).catch(ignore)
    await this.#until(0)
    const options = { signal: this.#cancel.signal, timeoutMs, maxRunMs }
    this.#observe(name, 'call', call(app, recipe, name, callback, options))
    await this.#until(2_500)
    await call(other, rival, name, succeed, {})
  }

  /** Only the first invocation performs the steps. */
  #callbackOf(actor: Actor, given: Pick<Context, 'app' | 'name' | 'subscription'>): Callback {
    const { name } = given
    const record: Context['record'] = (aspect, outcome) => this.#record(name, aspect, outcome)
    let hasBegun = false
    return async (owner) => {
      if (hasBegun) return
      hasBegun = true
      if (owner.token !== undefined) this.#tokens.push(owner.token)
      const end = (): Promise<void> =>
        this.#tasks.get(name)?.stop() ?? owner.release?.() ?? Promise.resolve()
      await this.#until(0)
      try {
        await runCallback(actor, { ...given, clock: this.#group.clock, owner, end, record })
        record('callback', 'returned')
      } catch (error) {
        record('callback', codeOf(error))
        throw error
      }
    }
  }

  async #startTask(app: App, name: string, actor: Actor, callback: Callback): Promise<Task> {
    if (actor.recipe === 'lead') return app.lead(name, callback)
    if (actor.recipe === 'partitions') return app.partitions(name, { count: 1 }, callback)
    const at = new Date(this.#observer.startMs - 1_000).toISOString()
    const options = { retry: { attempts: 2 }, maxRunMs: actor.maxRunMs }
    if (actor.recipe === 'schedule') return app.schedule(name, at, callback, options)
    const schedules = app.schedules(name, callback, options)
    if (!this.#tasks.has(name)) await schedules.set('key', at)
    return schedules
  }

  async #disturb(app: App, other: App, names: readonly string[]): Promise<void> {
    const { event, close, signal } = this.#program
    const group = this.#group
    if (event === 'abort') this.#cancel.abort(new Error('cancelled'))
    if (event === 'stop')
      for (const [name, task] of this.#tasks) this.#observe(name, 'stop', task.stop())
    if (event === 'forceRelease') for (const name of names) other.forceRelease(name).catch(ignore)
    if (event === 'crash') group.crash(1)
    if (event === 'expire') group.expireSession(await app.session()).catch(ignore)
    if (event === 'closePeer') this.#observe('app', 'peer.close', group.peer(1).close())
    if (event === 'cut') {
      group.partition([1], [2, 3])
      this.#until(28_000).then(() => group.heal(), ignore)
    }
    if (signal !== undefined) this.#sendSignal(app, signal)
    else if (close !== undefined) this.#observe('app', 'close', app.close(close))
  }

  #observe(subject: string, aspect: string, promise: Promise<unknown>): void {
    void this.#observer.observe(subject, aspect, promise)
  }

  #record(subject: string, aspect: string, outcome: unknown): void {
    this.#observer.record(subject, aspect, outcome)
  }

  #until(ms: number): Promise<void> {
    return this.#observer.until(ms)
  }
}

async function call(
  app: App,
  recipe: Actor['recipe'],
  name: string,
  callback: Callback,
  options: Parameters<App['acquire']>[1],
): Promise<unknown> {
  if (recipe === 'lock') return app.lock(name, callback, options)
  if (recipe === 'lockAll') return app.lock([name, `${name}-too`], callback, options)
  if (recipe === 'tryLock') return app.tryLock(name, callback, options)
  if (recipe === 'readLock') return app.readLock(name, callback, options)
  if (recipe === 'semaphore') return app.semaphore(name, 1, callback, options)
  if (recipe === 'once') return app.once(name, callback, options)
  if (recipe === 'request') return callback({ signal: options!.signal! })
  await using held = await app.acquire(name, options)
  await callback(held)
  return undefined
}

/** Applications attach their own properties to objects, which a getter without a setter refuses. */
function readOnlyProperties(object: object): string[] {
  const properties = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object) as object)
  return Object.entries(properties).flatMap(([name, one]) =>
    one.get !== undefined && one.set === undefined ? name : [],
  )
}
