/** Says where a peer reads the head, so that a pair can tell its own from a copy (U13). */
import { createHash } from 'node:crypto'
import { endpointOf, type ArchiveLocation } from './url/archive-options.ts'

/** The SDK of S3 also takes its endpoint from these. */
const s3Variables = ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL', 'AWS_PROFILE']

/** Returns a hash of the server, the bucket and the prefix. Two origins of one head only cost a write, so it may tell too much apart. */
export function originOf({ label, place }: ArchiveLocation, env = process.env): string {
  const endpoint = endpointOf(place)
  const ofS3 = place.type === 's3' ? [place.region, ...s3Variables.map((name) => env[name])] : []
  return createHash('sha256')
    .update(JSON.stringify([label, endpoint, ...ofS3]))
    .digest('hex')
    .slice(0, 12)
}
