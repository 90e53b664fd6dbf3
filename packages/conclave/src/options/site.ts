/** Finds the *site* of this process, by which the replicas decide whether it may connect through their database. */
import { env } from 'node:process'
import type { Site } from '@conclave/net'
import type { PostgresTable } from '../archive/url/postgres-options.ts'
import { knownPlatform } from './development.ts'
import type { Protection } from './network-options.ts'

export function siteOf({ site }: PostgresTable): Site {
  const [, platform = ''] = knownPlatform() ?? []
  return { name: site ?? asName(platform.toLowerCase()), preview: asName(previewOf()) }
}

/** Returns true if the bytes in the tunnel would be encrypted, and their senders authenticated. Other roles may use its table. */
export function protectsTunnel({ secret, tls }: Protection): boolean {
  return secret !== null || tls !== null
}

/** A preview of a pull request often inherits production's variables. */
function previewOf(): string {
  if (env['IS_PULL_REQUEST'] === 'true') return env['RENDER_GIT_BRANCH'] || 'of-a-pull-request'
  if (env['VERCEL_ENV'] === 'preview') return env['VERCEL_GIT_COMMIT_REF'] || 'on-vercel'
  return env['HEROKU_PR_NUMBER'] ?? ''
}

function asName(text: string): string {
  return text.replace(/[^\w.-]+/g, '-').slice(0, 64)
}
