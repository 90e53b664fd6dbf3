/**
 * Marks the sessions that nobody has used since their first save, such as a crawler's with a CSRF secret. A full store
 * may end those. A request that submits something can be a login, so its session is never marked.
 *
 * The mark is a space before the JSON. So no application sees it, and every rewrite drops it.
 */
import { hasData, type Session } from './session-format.ts'

const mark = ' '
/** The methods of crawlers, and of the preflight requests of browsers, which carry no cookie. */
const safeMethods: readonly unknown[] = ['GET', 'HEAD', 'OPTIONS']

/** A request of either framework. */
interface Request {
  readonly method?: unknown
  readonly session?: unknown
}

export function isUnused(text: string): boolean {
  return text.startsWith(mark)
}

export function withoutMark(text: string): string {
  return text.slice(mark.length)
}

export class FirstSaves {
  /** The sessions that have been saved, or that `regenerate` has made. */
  readonly #exempt = new WeakSet<Session>()

  exempt(session: Session): void {
    this.#exempt.add(session)
  }

  /** Returns the text to store for a session that was not loaded. One without data is expendable without a mark. */
  textOf(session: Session, text: string): string {
    const isFirst = !this.#exempt.has(session)
    this.#exempt.add(session)
    const isMarked = isFirst && safeMethods.includes(requestOf(session)?.method) && hasData(session)
    return isMarked ? mark + text : text
  }
}

/**
 * Returns the request that the session refers to, if it is that request's `session`. That excludes what an application stores
 * itself, as in an import, and what `regenerate` of `@fastify/session` saves before it hands it to the request.
 */
function requestOf(session: Session): Request | undefined {
  return Reflect.ownKeys(session)
    .map((key) => Reflect.get(session, key) as Request | undefined)
    .find((field) => field?.session === session)
}
