/** Ends the sessions that a function selects, in a store of either framework. */
import { CoordinationError, showType } from '@conclave/core/internal'
import { badOption, checkOptions } from '@conclave/runtime'
import { digestOf } from './session-format.ts'
import type { Sessions } from './sessions.ts'

/** This many removals are in flight at most. */
const batchSize = 256

/** Options of `destroySessions`. */
export interface DestroySessionsOptions {
  /** The `request.session` that stays, even if it matches. Default: none. */
  readonly except?: object | undefined
}

/** The ids of a request's session: in `@fastify/session` from 11.2, in its earlier versions, and in express-session. */
type RequestSession = Partial<Record<'sessionStoreId' | 'sessionId' | 'id', unknown>>

type Remover = Pick<Sessions, 'remove'>

const stores = new WeakMap<object, { readonly sessions: Sessions; readonly remover: Remover }>()

export function registerStore(store: object, sessions: Sessions, remover: Remover): void {
  stores.set(store, { sessions, remover })
}

/**
 * Destroys each session for which `matches` returns true, and returns their number. It reads the whole store in small
 * steps, so its memory does not grow with the store. A session that begins meanwhile may stay. If it rejects, some
 * sessions may be destroyed; call it again.
 */
export async function destroySessions(
  store: object,
  // The type of a session is the application's.
  // oxlint-disable-next-line typescript/no-explicit-any
  matches: (session: any) => boolean,
  options: DestroySessionsOptions = {},
): Promise<number> {
  const { sessions, remover } = stores.get(store) ?? refuse(store, 'a store of conclave/stores')
  if (typeof matches !== 'function') refuse(matches, 'a function as its second argument')
  checkOptions(options, ['except'], 'destroySessions')
  const kept = keysOf(options.except)
  const keys: string[] = []
  const removeListed = (): Promise<unknown> =>
    Promise.all(keys.splice(0).map((key) => remover.remove(key)))
  let count = 0
  for await (const [key, session] of sessions.entries()) {
    const result: unknown = !kept.includes(key) && matches(session)
    // A promise would count as true, and so end every session.
    if (result instanceof Promise) refuse(result, 'a function that returns a boolean at once')
    if (!result) continue
    count += 1
    if (keys.push(key) >= batchSize) await removeListed()
  }
  await removeListed()
  return count
}

function keysOf(except: RequestSession | undefined): string[] {
  if (except === undefined) return []
  const { sessionStoreId, sessionId, id } = Object(except) as RequestSession
  // In Express, `sessionId` would be the application's data, and in Fastify `id` would.
  const own = 'req' in Object(except) ? id : (sessionStoreId ?? sessionId)
  if (typeof own === 'string') return [own, digestOf(own)]
  // The value may be a session's id, which no error shows.
  throw badOption('except', showType(except), 'expected request.session')
}

function refuse(value: unknown, expected: string): never {
  const message = `destroySessions got ${showType(value)}: expected ${expected}`
  throw new CoordinationError('BAD_ARGUMENT', message)
}
