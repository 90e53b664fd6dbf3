/** Checks the option `backup`. In the code, the place that it names is the *archive*. */
import { fileURLToPath } from 'node:url'
import { badSecretOption } from '@conclave/runtime'

export type ArchivePlace =
  | { readonly type: 'file'; readonly path: string }
  | {
      readonly type: 's3'
      readonly bucket: string
      /** Empty, or ends with `/`. */
      readonly prefix: string
      readonly endpoint: string | undefined
      readonly region: string | undefined
    }

export interface ArchiveLocation {
  /** The URL without its settings, for messages. */
  readonly label: string
  readonly place: ArchivePlace
  /** How far back an operator can go. */
  readonly keepMs: number
}

const defaultKeepDays = 3
const settingsOf = { 'file:': ['keepDays'], 's3:': ['keepDays', 'endpoint', 'region'] }

/** Returns `null` for no value, or an empty one. Throws `BAD_OPTION`, without the value, which may hold a password. */
export function archiveOption(given: unknown): ArchiveLocation | null {
  const text = typeof given === 'string' ? given.trim() : given
  if (text === undefined || text === '') return null
  const refuse = (advice: string): never => {
    throw badSecretOption('backup', given, advice)
  }
  const url = typeof text === 'string' && URL.canParse(text) ? new URL(text) : undefined
  if (url?.protocol !== 's3:' && url?.protocol !== 'file:') {
    return refuse("expected a URL such as 's3://bucket/shop' or 'file:///mnt/backups/shop'")
  }
  const known = settingsOf[url.protocol]
  const unknown = [...url.searchParams.keys()].find((key) => !known.includes(key))
  if (unknown !== undefined)
    refuse(
      `it has the setting ${JSON.stringify(unknown)}, but only these exist: ${known.join(', ')}`,
    )
  const keepDays = Number(url.searchParams.get('keepDays') ?? defaultKeepDays)
  if (!(keepDays > 0 && keepDays <= 3_650))
    refuse('keepDays must be a number above 0, and at most 3650')
  const place = url.protocol === 's3:' ? bucketOf(url, refuse) : folderOf(url, refuse)
  return {
    label: `${url.protocol}//${url.host}${url.pathname}`,
    place,
    keepMs: keepDays * 86_400_000,
  }
}

function folderOf(url: URL, refuse: (advice: string) => never): ArchivePlace {
  try {
    return { type: 'file', path: fileURLToPath(url) }
  } catch {
    return refuse(
      "a file URL needs an absolute path, and so three slashes: 'file:///mnt/backups/shop'",
    )
  }
}

function bucketOf(url: URL, refuse: (advice: string) => never): ArchivePlace {
  const setting = (key: string): string | undefined => url.searchParams.get(key) || undefined
  const endpoint = setting('endpoint')
  const server = endpoint !== undefined && URL.canParse(endpoint) ? new URL(endpoint) : undefined
  if ([url, server].some((one) => one?.username || one?.password)) {
    refuse(
      'it must not hold credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a role',
    )
  }
  if (endpoint !== undefined && !/^https?:$/.test(server?.protocol ?? ''))
    refuse("endpoint must be a URL such as 'http://minio:9000'")
  if (url.hostname === '' || url.port !== '')
    refuse(
      "expected the name of a bucket after 's3://'; give the server as ?endpoint=http://minio:9000",
    )
  const parts = url.pathname.split('/').filter((one) => one !== '')
  let prefix: string
  try {
    prefix = parts.map((one) => `${decodeURIComponent(one)}/`).join('')
  } catch {
    return refuse('write a % in its path as %25')
  }
  return { type: 's3', bucket: url.hostname, prefix, endpoint, region: setting('region') }
}
