/**
 * Marks the sessions that nobody has used since their first save, such as a crawler's with a CSRF secret. A full store
 * may end those.
 *
 * The mark is a space before the JSON. So no application sees it, and every rewrite drops it, also one by 0.12.0.
 */
import { hasData, type Session } from './session-format.ts'

const mark = ' '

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
    const isFirst = !this.#exempt.has(session) && isOfItsRequest(session) && hasData(session)
    this.#exempt.add(session)
    return isFirst ? mark + text : text
  }
}

/**
 * Returns true if the session refers to a request whose `session` it is. That excludes what an application stores
 * itself, as in an import, and what `regenerate` of `@fastify/session` saves before it hands it to the request.
 */
function isOfItsRequest(session: Session): boolean {
  return Reflect.ownKeys(session).some((key) => {
    const field = Reflect.get(session, key) as { readonly session?: unknown } | null | undefined
    return field?.session === session
  })
}
