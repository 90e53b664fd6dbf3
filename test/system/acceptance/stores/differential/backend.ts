/** What the services of the comparison have in common. They load their frameworks from the working directory. */
import type { IncomingHttpHeaders, RequestListener } from 'node:http'
import { createRequire } from 'node:module'
import type { App } from 'conclave/recipes'
import type { Redis } from 'ioredis'

export const load = createRequire(`${process.cwd()}/`)

/** Which store a service uses. `strict` has `exact` for limits, and `hashKeys` where the version has that. */
export type Kind = 'redis' | 'default' | 'strict'

export interface Backend {
  readonly kind: Kind
  /** Different for each service and kind. */
  readonly name: string
  readonly app: App
  readonly hashing: { readonly hashKeys?: true }
  readonly redis: Redis
  readonly redisUrl: string
}

export type Service = (backend: Backend) => RequestListener | Promise<RequestListener>

export function userOf({ headers }: { headers?: IncomingHttpHeaders }): string {
  return String(headers?.['x-user'])
}

/** Returns an export of a package, or the whole of a version that has no named exports. */
export function exportOf(name: string, key: string): unknown {
  const loaded = load(name) as Record<string, unknown>
  return loaded[key] ?? loaded['default'] ?? loaded
}
