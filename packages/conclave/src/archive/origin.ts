/** Says where and how a process reads the head, so that it can tell its service's own from a copy (U13, U22). */
import { createHash } from 'node:crypto'
import type { OwnIdentity } from '@conclave/core/internal'
import { endpointOf, type ArchiveLocation, type ArchivePlace } from './url/archive-options.ts'

/** The SDK of S3 also takes its endpoint from these. */
const s3Endpoints = ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL']

/** Returns a hash of the server, the bucket and the prefix. Two origins of one head only cost a write, so it may tell too much apart. */
export function originOf({ label, place }: ArchiveLocation, env = process.env): string {
  const variables = [...s3Endpoints, 'AWS_PROFILE'].map((name) => env[name])
  const ofS3 = place.type === 's3' ? [place.region, ...variables] : []
  return hashOf([label, endpointOf(place), ...ofS3, ...selectorsOf(place, env)])
}

/**
 * Returns a hash of what may lead to other data. Two routes to one bucket cost a wait, so it omits the region and the profile.
 * It has the user of a database, by which a pooler may choose the server.
 */
export function routeOf({ label, place }: ArchiveLocation, env = process.env): string {
  const ofS3 = place.type === 's3' ? s3Endpoints.map((name) => env[name]) : []
  const server = [endpointOf(place), ...ofS3].find(Boolean)
  const user = place.type === 'postgres' ? place.login.user : undefined
  const parts = [label, server, user].map((one) => one?.replace(/\/+$/, ''))
  return hashOf([...parts, ...selectorsOf(place, env)])
}

/**
 * Returns what else a proxy may choose the server by: the options, and Neon's endpoint in the password. It is empty without
 * them, so such a URL keeps the hash that a stored head has.
 */
function selectorsOf(place: ArchivePlace, env: NodeJS.ProcessEnv): readonly string[] {
  if (place.type !== 'postgres') return []
  const { options = env['PGOPTIONS'], password = '' } = place.login
  return [options, /^endpoint=[\w-]+(?=[;$])/.exec(password)?.[0]].flatMap((one) => one || [])
}

/** Returns what the URL says about a process. */
export function identityOf(location: ArchiveLocation): OwnIdentity {
  const { applicationSchema, adopt } = location
  return { route: routeOf(location), applicationSchema, adopt }
}

function hashOf(parts: readonly unknown[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 12)
}
