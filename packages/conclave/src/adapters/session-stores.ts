/**
 * Stores for express-session and \@fastify/session on a map. Neither package is imported.
 *
 * A login and a logout count at once on every replica: each read asks a quorum, and a request that has loaded a session before
 * its logout cannot save it again.
 */
import { CoordinationError, showType } from '@conclave/core/internal'
import { systemClock, type App, type MapOptions, type SharedMap } from '@conclave/recipes'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { isApp } from './job-metrics.ts'

const dayMs = 86_400_000
const maxTtlMs = 2 ** 40 - 1

/** Options of the stores for sessions, beside those of `app.map`. */
export interface SessionStoreOptions extends MapOptions {
  /** How long a session lasts after it was last saved or renewed, if its cookie has no `maxAge` or `expires`, in ms. Default: 86,400,000, a day. */
  readonly ttlMs?: number | undefined
  /** The limit of each read and write, in ms. Default: 4 s without an answer of the ensemble, and 50 ms during a known outage. */
  readonly timeoutMs?: number | undefined
}

/** What \@fastify/session calls. */
export interface FastifySessionStore {
  /** Reads a session; `null` if there is none. */
  // The type of a session is the application's.
  // oxlint-disable-next-line typescript/no-explicit-any
  get(id: string, callback: (error: unknown, session?: any) => void): void
  /** Stores a new session. */
  set(id: string, session: object, callback: (error?: unknown) => void): void
  /** Replaces a session of this generation. Fails with the code `ENOENT` if it was destroyed or regenerated. */
  compareAndSet(
    id: string,
    generation: string,
    session: object,
    callback: (error?: unknown) => void,
  ): void
  /** Removes a session. */
  destroy(id: string, callback: (error?: unknown) => void): void
}

type Callback = (error: unknown, result?: unknown) => void

/** What is used of a session of either package. */
interface Session {
  readonly cookie?: { readonly expires?: Date | string | null }
  readonly __fastifySessionMetadata?: { readonly generation?: string }
}

/** What is used of the class `Store` of express-session. */
interface ExpressStore {
  createSession(request: unknown, data: object): object
}

/**
 * Returns a store for express-session: `session({ store: expressSessionStore(session, app, 'sessions'), … })`. It takes the
 * module, because a store must be of its class `Store`.
 */
export function expressSessionStore<Store extends object>(
  expressSession: { readonly Store: abstract new () => Store },
  app: App,
  name: string,
  options?: SessionStoreOptions,
): Store {
  const Base: unknown = (expressSession as Partial<typeof expressSession> | undefined)?.Store
  if (typeof Base !== 'function') {
    const message = `expressSessionStore got ${showType(expressSession)}: expected the module express-session as its first argument`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const sessions = new Sessions('expressSessionStore', app, name, options)
  const store = new (Base as new () => Store & ExpressStore)()
  const createSession = store.createSession.bind(store)
  /** The ids of the objects that were read or saved. If such a session is gone, it has ended, and must not come back. */
  const storedIds = new WeakMap<object, string | undefined>()
  const read = async (id: string): Promise<Session | null> => {
    const session = await sessions.read(id)
    if (session !== null) storedIds.set(session, id)
    return session
  }
  const save = async (id: string, session: Session): Promise<void> => {
    if (storedIds.get(session) === id) await sessions.replace(id, session, () => true)
    else await sessions.write(id, session)
    storedIds.set(session, id)
  }
  const all = async (): Promise<object[]> =>
    (await sessions.list()).map(([id, text]) => ({ ...(JSON.parse(text) as object), id }))
  const ids = async (): Promise<string[]> => (await sessions.list()).map(([id]) => id)
  const { answer } = sessions
  return Object.assign(store, {
    createSession(request: unknown, data: object): object {
      const session = createSession(request, data)
      storedIds.set(session, storedIds.get(data))
      return session
    },
    get: (id: string, done?: Callback) => answer(read(id), done),
    set: (id: string, session: Session, done?: Callback) => answer(save(id, session), done),
    touch: (id: string, session: Session, done?: Callback) =>
      answer(sessions.touch(id, session), done),
    destroy: (id: string, done?: Callback) => answer(sessions.remove(id), done),
    all: (done?: Callback) => answer(all(), done),
    ids: (done?: Callback) => answer(ids(), done),
    length: (done?: Callback) =>
      answer(
        ids().then(({ length }) => length),
        done,
      ),
    clear: (done?: Callback) => answer(sessions.clear(), done),
  })
}

/** Returns a store for \@fastify/session: `server.register(fastifySession, { store: fastifySessionStore(app, 'sessions'), … })`. */
export function fastifySessionStore(
  app: App,
  name: string,
  options?: SessionStoreOptions,
): FastifySessionStore {
  const sessions = new Sessions('fastifySessionStore', app, name, options)
  const compareAndSet = async (id: string, generation: string, session: object): Promise<void> => {
    const isExpected = (text: string): boolean =>
      ((JSON.parse(text) as Session).__fastifySessionMetadata?.generation ?? id) === generation
    if (await sessions.replace(id, session, isExpected)) return
    // The plugin knows this code, and clears the cookie.
    throw Object.assign(new Error('the session was destroyed or regenerated'), { code: 'ENOENT' })
  }
  const { answer } = sessions
  return {
    get: (id, done) => answer(sessions.read(id), done),
    set: (id, session, done) => answer(sessions.write(id, session), done),
    compareAndSet: (id, generation, session, done) =>
      answer(compareAndSet(id, generation, session), done),
    destroy: (id, done) => answer(sessions.remove(id), done),
  }
}

/** Sessions as JSON, as in the stores for Redis. Each expires with its cookie. */
class Sessions {
  readonly #app: App
  readonly #name: string
  readonly #map: SharedMap<string>
  readonly #ttlMs: number
  readonly #call: { readonly timeoutMs: number | undefined }

  /** `what` is the function that the application has called. */
  constructor(what: string, app: App, name: string, options: SessionStoreOptions = {}) {
    if (!isApp(app)) {
      const message = `${what} got ${showType(app)}: expected the app that join() resolves with`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    checkOptions(options, ['ttlMs', 'maxKeys', 'maxBytes', 'evict', 'timeoutMs'], what)
    const { timeoutMs, ...ofMap } = options
    this.#call = { timeoutMs }
    checkCallOptions(this.#call)
    this.#app = app
    this.#name = name
    this.#map = app.map(name, ofMap)
    this.#ttlMs = ofMap.ttlMs ?? dayMs
  }

  /** Passes the outcome to a callback. Without one, an error goes to `onError` of `join`. */
  readonly answer = (work: Promise<unknown>, done: Callback | undefined): void => {
    void work.then(
      (result) => done?.(null, result),
      (error: unknown) => (done ? done(error) : this.#app.reportError(error, `map ${this.#name}`)),
    )
  }

  async read(id: string): Promise<Session | null> {
    const text = await this.#map.get(id, { ...this.#call, read: 'linearizable' })
    return text === undefined ? null : (JSON.parse(text) as Session)
  }

  async write(id: string, session: Session): Promise<void> {
    const text = JSON.stringify(session)
    await this.#change(id, session, () => text)
  }

  /** Writes if the session is there and as expected. Returns false if not. */
  async replace(
    id: string,
    session: Session,
    isExpected: (text: string) => boolean,
  ): Promise<boolean> {
    const text = JSON.stringify(session)
    const refusal = new Error('not as expected')
    try {
      await this.#change(id, session, (old) => {
        // To return the old text would renew its expiry.
        if (old === undefined || !isExpected(old)) throw refusal
        return text
      })
      return true
    } catch (error) {
      if (error !== refusal) throw error
      return false
    }
  }

  /**
   * Renews the cookie and the expiry, and keeps the data, which another request may have changed. A later `save()` takes the
   * expiry from the stored cookie.
   */
  async touch(id: string, session: Session): Promise<void> {
    const { cookie } = session
    await this.#change(id, session, (old) =>
      old === undefined ? undefined : JSON.stringify({ ...(JSON.parse(old) as object), cookie }),
    )
  }

  async remove(id: string): Promise<void> {
    await this.#map.delete(id, this.#call)
  }

  async list(): Promise<[id: string, text: string][]> {
    const entries: [string, string][] = []
    for await (const entry of this.#map.entries({ ...this.#call, read: 'linearizable' })) {
      entries.push(entry)
    }
    return entries
  }

  clear(): Promise<void> {
    return this.#map.clear(this.#call)
  }

  #change(
    id: string,
    { cookie }: Session,
    change: (old: string | undefined) => string | undefined,
  ): Promise<unknown> {
    const leftMs = cookie?.expires
      ? new Date(cookie.expires).getTime() - systemClock.now()
      : this.#ttlMs
    if (leftMs > 0)
      return this.#map.update(id, change, { ...this.#call, ttlMs: Math.min(leftMs, maxTtlMs) })
    // The cookie has expired. `change` can still refuse.
    return this.#map.update(id, (old) => void change(old), this.#call)
  }
}
