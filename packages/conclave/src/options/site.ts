/** Finds the *site* and the *environment* of this process, by which the replicas decide whether it belongs to their service. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { env } from 'node:process'
import type { Environment } from '@conclave/core/internal'
import type { Site } from '@conclave/net'
import type { PostgresTable } from '../archive/url/postgres-options.ts'
import { knownPlatform } from './development.ts'
import type { Protection } from './network-options.ts'

/** Kubernetes puts the certificate of its cluster into each pod, unless the pod opts out. */
const clusterCertificate = '/var/run/secrets/kubernetes.io/serviceaccount/ca.crt'

export function siteOf({ site }: PostgresTable, certificate = clusterCertificate): Site {
  return { name: site ?? asName(placeOf(certificate)), environment: ownEnvironment() }
}

/** Returns what the platform states. Unlike the site, it counts under every `NODE_ENV`, since staging may have any. */
export function ownEnvironment(): Environment {
  const [platform = '', id = ''] = statedEnvironment() ?? []
  return { platform, id: asName(id), preview: asName(previewOf()) }
}

/** Returns true if the bytes in the tunnel would be encrypted, and their senders authenticated. Other roles may use its table. */
export function protectsTunnel({ secret, tls }: Protection): boolean {
  return secret !== null || tls !== null
}

/** Staging and laptops run Kubernetes too, so each cluster is a site of its own. */
function placeOf(certificate: string): string {
  const [, platform = ''] = knownPlatform() ?? []
  if (platform !== 'Kubernetes') return platform.toLowerCase()
  try {
    return `kubernetes-${hash('sha256', readFileSync(certificate)).slice(0, 8)}`
  } catch {
    return 'kubernetes'
  }
}

/**
 * These platforms copy the variables of one environment into another. An id must be the same in all processes of a service, so
 * that of an app does not qualify: its worker is often another app.
 */
function statedEnvironment(): readonly [platform: string, id: string] | undefined {
  // The name of an environment can change. Scripts that deploy to Railway have the id too, but are no replica there.
  const { RAILWAY_REPLICA_ID, RAILWAY_ENVIRONMENT_ID, DYNO, HEROKU_BRANCH } = env
  if (RAILWAY_REPLICA_ID && RAILWAY_ENVIRONMENT_ID) return ['Railway', RAILWAY_ENVIRONMENT_ID]
  // Only a review app has a branch, and only one that was made for a pull request has its number.
  return DYNO ? ['Heroku', HEROKU_BRANCH ? `review-${HEROKU_BRANCH}` : 'app'] : undefined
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
