/** Runs a program in the test kit, and returns what its user can observe. It is bundled with the sources of each version. */
import { Random } from '@conclave/sim'
import { join, type App, type Entropy, type Work } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { codeOf, runCallback, type Context } from './callback.ts'
import { isOneOf, tasks, type Actor, type Program } from './program.ts'

/** By `SUBJECT: ASPECT`, such as `a0-2: call` for the third copy of the first actor. What has not happened is missing. */
export type Observations = Map<string, { readonly outcome: string; readonly atMs: number }>

interface Owned {
  readonly signal: AbortSignal
  readonly token?: bigint
  readonly release?: () => Promise<void>
}
type Callback = (owner: Owned) => Promise<void>
type Task = Work & { history?: (...key: never[]) => Promise<readonly { readonly state: string }[]> }

const observedMs = 45_000
const ignore = (): undefined => undefined

export async function interpret(program: Program, seed: number): Promise<Observations> {
  // Heartbeats are most of the work.
  await using group = await ensemble({ peers: 3, seed, timing: { heartbeatMs: 250 } })
  return await new Execution(program, group).run(entropyOf(seed))
}

class Execution {
  readonly #program: Program
  readonly #group: TestEnsemble
  readonly #seen: Observations = new Map()
  readonly #tokens: bigint[] = []
  readonly #tasks = new Map<string, Task>()
  readonly #cancel = new AbortController()
  /** The callbacks of tasks begin at random times before this one, and wait for it. */
  readonly #startMs: number

  constructor(program: Program, group: TestEnsemble) {
    this.#program = program
    this.#group = group
    this.#startMs = group.clock.now() + 3_000
  }

  async run(entropy: Entropy): Promise<Observations> {
    const { clock } = this.#group
    const onError = (error: unknown, work: string): void =>
      this.#record(/a\d-\d/.exec(work)?.[0] ?? 'app', `onError ${codeOf(error)}`, 'called')
    const app = await join(this.#group.peer(1), '/shop', { id: 'own', clock, entropy, onError })
    const other = await join(this.#group.peer(2), '/shop', {
      id: 'other',
      clock,
      entropy,
      onError: ignore,
    })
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
    return new Map(this.#seen)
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
    const at = new Date(this.#startMs - 1_000).toISOString()
    const options = { retry: { attempts: 2 }, maxRunMs: actor.maxRunMs }
    if (actor.recipe === 'schedule') return app.schedule(name, at, callback, options)
    const schedules = app.schedules(name, callback, options)
    if (!this.#tasks.has(name)) await schedules.set('key', at)
    return schedules
  }

  async #disturb(app: App, other: App, names: readonly string[]): Promise<void> {
    const { event, close } = this.#program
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
    if (close !== undefined) this.#observe('app', 'close', app.close(close))
  }

  #observe(subject: string, aspect: string, promise: Promise<unknown>): void {
    void promise
      .then((result) => JSON.stringify(result ?? 'resolved'), codeOf)
      .then((outcome) => this.#record(subject, aspect, outcome))
  }

  #record(subject: string, aspect: string, outcome: unknown): void {
    const key = `${subject}: ${aspect}`
    const atMs = this.#group.clock.now() - this.#startMs
    if (!this.#seen.has(key)) this.#seen.set(key, { outcome: String(outcome), atMs })
  }

  #until(ms: number): Promise<void> {
    const { clock } = this.#group
    return clock.sleep(Math.max(0, this.#startMs + ms - clock.now()))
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

function entropyOf(seed: number): Entropy {
  const random = new Random(seed, 'workload')
  const word = (): string => random.bits().toString(16).padStart(8, '0')
  return { fraction: () => random.unit(), id: () => Array.from({ length: 4 }, word).join('') }
}

/** Applications attach their own properties to objects, which a getter without a setter refuses. */
function readOnlyProperties(object: object): string[] {
  const properties = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object) as object)
  return Object.entries(properties).flatMap(([name, one]) =>
    one.get !== undefined && one.set === undefined ? name : [],
  )
}
