/** The storage format of web sessions: JSON, as in the Redis stores, keyed by the session id or by its digest. */
import { isDeepStrictEqual } from 'node:util'
import { CoordinationError, showType } from '@conclave/core/internal'
import { decrypt, encrypt, tokenDigest } from '../support/token-cipher.ts'

/**
 * `originalMaxAge` jitters, because express-session recomputes it from two clock readings. A cookie's lifetime is in
 * whole seconds, so a difference below half a second is jitter, not a new setting.
 */
const maxAgeToleranceMs = 500
const ownFields = new Set(['cookie', '__fastifySessionMetadata'])
const renewedFields = new Set(['expires', 'originalExpires', 'originalMaxAge'])

export interface Cookie {
  readonly expires?: Date | string | null
  readonly originalMaxAge?: number | null
  /** Only while it is a framework's object. */
  readonly toJSON?: () => Cookie
}

/** The fields that the stores read from a session of express-session or `@fastify/session`. */
export interface Session {
  readonly cookie?: Cookie | undefined
  readonly __fastifySessionMetadata?: { readonly generation?: string; readonly sealed?: string }
}

export function digestOf(id: string): string {
  if (typeof id === 'string') return `digest=${tokenDigest(id)}`
  throw new CoordinationError(
    'BAD_ARGUMENT',
    `the id of a session is ${showType(id)}: expected a string`,
  )
}

export function isDigest(key: string): boolean {
  return /^digest=[\w-]{43}$/.test(key)
}

/** Returns true if the session `id` can be stored under `key`. */
export function isSameSession(key: string, id: string): boolean {
  return key === digestOf(id) || key === id
}

/**
 * Returns the text to store. If `key` is a digest, encrypts the metadata of `@fastify/session`, which contains the id.
 */
export function storedText(text: string, key: string, id: string): string {
  if (key === id || !text.includes('"__fastifySessionMetadata"')) return text
  const session = JSON.parse(text) as Session
  const metadata = session.__fastifySessionMetadata
  if (metadata === undefined) return text
  const sealed = encrypt(Buffer.from(JSON.stringify(metadata)), id).toString('base64')
  return JSON.stringify({ ...session, __fastifySessionMetadata: { sealed } })
}

export function parseSession(text: string, id: string): Session {
  const session = JSON.parse(text) as Session
  const sealed = session.__fastifySessionMetadata?.sealed
  if (sealed === undefined) return session
  const metadata = JSON.parse(decrypt(Buffer.from(sealed, 'base64'), id).toString()) as object
  return { ...session, __fastifySessionMetadata: metadata }
}

/** Returns the marker by which `@fastify/session` tells a regenerated session from its predecessor. */
export function generationOf(session: Session, id: string): string {
  return session.__fastifySessionMetadata?.generation ?? id
}

/** Returns true if the application has put anything into the session. Middleware such as connect-flash leaves empty objects. */
export function hasData(session: Session): boolean {
  return Object.entries(session).some(
    ([key, value]) => !ownFields.has(key) && !isDeepStrictEqual(value, {}),
  )
}

/** Returns true if the session differs from the JSON `text` in its cookie at most. */
export function hasSameData(session: Session, text: string): boolean {
  const dataOf = (one: Session): string => JSON.stringify({ ...one, cookie: undefined })
  return dataOf(session) === dataOf(JSON.parse(text) as Session)
}

/**
 * Returns the text of a session that is renewed `aheadMs` further than its cookie asks. `@fastify/session` ends a session
 * when its stored cookie expires, so that moves ahead too.
 */
export function renewedText(stored: Session, cookie: Cookie | undefined, aheadMs: number): string {
  if (stored.__fastifySessionMetadata === undefined || !cookie?.originalMaxAge || !cookie.expires) {
    return JSON.stringify({ ...stored, cookie })
  }
  const expires = new Date(new Date(cookie.expires).getTime() + aheadMs)
  return JSON.stringify({ ...stored, cookie: { ...cookie, expires } })
}

/** Returns the cookie as it would be stored. */
export function copyOfCookie({ cookie }: Session): Cookie | undefined {
  return cookie && (JSON.parse(JSON.stringify(cookie)) as Cookie)
}

/** Returns the fields that the cookie would be stored with, before their encoding. That is much cheaper than `copyOfCookie`. */
export function fieldsOfCookie({ cookie }: Session): Cookie | undefined {
  return cookie?.toJSON?.() ?? cookie
}

/** Returns true if two cookies differ only by a renewal. */
export function haveSameSettings(one: Cookie | undefined, other: Cookie | undefined): boolean {
  const differenceMs = (one?.originalMaxAge ?? 0) - (other?.originalMaxAge ?? 0)
  return (
    Math.abs(differenceMs) < maxAgeToleranceMs &&
    hasSettingsOf(one, other) &&
    hasSettingsOf(other, one)
  )
}

function hasSettingsOf(one: Cookie | undefined, other: Cookie | undefined): boolean {
  for (const key in other) {
    const [value, expected] = [one?.[key as keyof Cookie], other[key as keyof Cookie]]
    if (value !== expected && !renewedFields.has(key) && !isDeepStrictEqual(value, expected))
      return false
  }
  return true
}
