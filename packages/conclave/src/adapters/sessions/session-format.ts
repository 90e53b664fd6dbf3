/** How a session is stored: as JSON, as in the stores for Redis, under its id or under the digest of its id. */
import { isDeepStrictEqual } from 'node:util'
import { CoordinationError, showType } from '@conclave/core/internal'
import { decrypt, encrypt, tokenDigest } from '../token-cipher.ts'

/** express-session computes `originalMaxAge` anew from two readings of the clock. A cookie has whole seconds. */
const maxAgeToleranceMs = 500

export interface Cookie {
  readonly expires?: Date | string | null
  readonly originalMaxAge?: number | null
}

/** What is used of a session of either package. */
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

/** Returns what is stored under `key`. The metadata of `@fastify/session` has the id, so under a digest it is encrypted. */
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

/** Returns the cookie as it would be stored. */
export function copyOfCookie({ cookie }: Session): Cookie | undefined {
  return cookie && (JSON.parse(JSON.stringify(cookie)) as Cookie)
}

/** Returns true if two stored cookies differ only by a renewal. */
export function haveSameSettings(one: Cookie | undefined, other: Cookie | undefined): boolean {
  const differenceMs = (one?.originalMaxAge ?? 0) - (other?.originalMaxAge ?? 0)
  const varying = { expires: null, originalMaxAge: null }
  return (
    Math.abs(differenceMs) < maxAgeToleranceMs &&
    isDeepStrictEqual({ ...one, ...varying }, { ...other, ...varying })
  )
}
