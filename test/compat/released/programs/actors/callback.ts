/** The callback of an actor: performs its steps, and records how each ends. */
import type { App, Clock } from 'conclave/recipes'
import { codeOf } from '../observer.ts'
import type { Action, Actor } from './program.ts'

/** What a callback works with. */
export interface Context {
  readonly app: App
  readonly clock: Clock
  readonly name: string
  /** Not destructured, because reading `signal` changes how a run is recorded. */
  readonly owner: { readonly signal: AbortSignal }
  /** A subscription from before the callback. */
  readonly subscription: AsyncIterator<unknown> | undefined
  /** Stops the task, or releases the lock. */
  readonly end: () => Promise<void>
  readonly record: (aspect: string, outcome: unknown) => void
}

const actions: Record<Action, (context: Context) => unknown> = {
  nothing: () => undefined,
  checkSignal: ({ owner }) => owner.signal.throwIfAborted(),
  awaitSignal: ({ owner, clock }) => clock.sleep(16_000, owner.signal).catch(() => 'aborted'),
  throw: () => Promise.reject(new Error('declined')),
  add: ({ app }) => app.counter('shared').add(1).then(Boolean),
  set: ({ app, name }) =>
    app
      .map('shared')
      .set(name, 1)
      .then(() => undefined),
  publish: ({ app }) => app.topic('shared').publish(1).then(Boolean),
  update: async ({ app, name }) => (await app.value(name, { initial: 0 })).update((n) => n + 1),
  take: async ({ app, name }) =>
    (await app.limiter('shared', { limit: 1, perMs: 1e6 }).take(name)).isAllowed,
  innerLock: ({ app, name }) => app.lock(`inner-${name}`, () => 'locked').catch(codeOf),
  innerOnce: ({ app, name }) => app.once(`inner-${name}`, () => 'ran').catch(codeOf),
  innerTask: ({ app, name }) => app.lead(`inner-${name}`, () => undefined).stop(),
  readSharedSubscription: async ({ subscription }) => (await subscription?.next())?.done,
  readOwnSubscription: async ({ app }) => (await (await app.topic('news').subscribe()).next()).done,
  subscribeBriefly: async ({ app }) => (await (await app.topic('news').subscribe()).return()).done,
  loadCache: async ({ app }) => (await app.cache('/routes')).znodes.size,
  awaitEnd: ({ end }) => end(),
  endFromTimer: ({ clock, end, record }) =>
    void clock
      .sleep(100)
      .then(end)
      .then(
        () => record('timer', 'ended'),
        () => undefined,
      ),
}

export function runCallback(actor: Actor, context: Context): Promise<void> {
  return actor.isTranspiled ? drive(transpiled(actor, context)) : native(actor, context)
}

async function native({ steps }: Actor, context: Context): Promise<void> {
  for (const [index, { afterMs, action }] of steps.entries()) {
    await context.clock.sleep(afterMs)
    context.record(`step ${index} ${action}`, await actions[action](context))
  }
}

function* transpiled({ steps }: Actor, context: Context): Generator {
  for (const [index, { afterMs, action }] of steps.entries()) {
    yield context.clock.sleep(afterMs)
    context.record(`step ${index} ${action}`, yield actions[action](context))
  }
}

function drive(generator: Generator): Promise<void> {
  return new Promise((resolve, reject) => {
    const resume = (result?: unknown): void => {
      const next = generator.next(result)
      if (next.done === true) resolve()
      else
        Promise.resolve(next.value)
          .then((value) => resume(value))
          .catch(reject)
    }
    resume()
  })
}
