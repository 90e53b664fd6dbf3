/**
 * `regenerate` of `@fastify/session` saves a session before its request puts the user into it. A full store must not end it in
 * between: the plugin would take that for a logout, and answer the login without a cookie.
 *
 * Such a save has a tab before its JSON, which the next one drops.
 */
import type { Session } from './session-format.ts'

const mark = '\t'
/** No second save follows a `regenerate` that logs out. */
const maxWaitMs = 60_000

/** Returns the text to store. The plugin hands a regenerated session to its request only after this save. */
export function markIfRegenerated(session: Session, text: string): string {
  const isRegenerated = Object.getOwnPropertySymbols(session).some((key) => {
    const field = Reflect.get(session, key) as { readonly session?: unknown } | null | undefined
    return field?.session !== undefined && field.session !== session
  })
  return isRegenerated ? mark + text : text
}

/** Returns true if the request that has stored this text `ageMs` ago may still log in. */
export function awaitsLogin(text: string, ageMs: number): boolean {
  return ageMs < maxWaitMs && text.startsWith(mark)
}
