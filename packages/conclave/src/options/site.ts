/** Finds the *site* of this process, by which the replicas decide whether it may connect through their database. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { env } from 'node:process'
import type { Site } from '@conclave/net'
import type { PostgresTable } from '../archive/url/postgres-options.ts'
import { knownPlatform } from './development.ts'
import type { Protection } from './network-options.ts'

/** Kubernetes puts the certificate of its cluster into each pod, unless the pod opts out. */
const clusterCertificate = '/var/run/secrets/kubernetes.io/serviceaccount/ca.crt'

export function siteOf({ site }: PostgresTable, certificate = clusterCertificate): Site {
  return { name: site ?? asName(placeOf(certificate)), preview: asName(previewOf()) }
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

/** A preview of a pull request often inherits production's variables. */
function previewOf(): string {
  if (env['IS_PULL_REQUEST'] === 'true') return env['RENDER_GIT_BRANCH'] || 'of-a-pull-request'
  if (env['VERCEL_ENV'] === 'preview') return env['VERCEL_GIT_COMMIT_REF'] || 'on-vercel'
  return env['HEROKU_PR_NUMBER'] ?? ''
}

function asName(text: string): string {
  return text.replace(/[^\w.-]+/g, '-').slice(0, 64)
}
