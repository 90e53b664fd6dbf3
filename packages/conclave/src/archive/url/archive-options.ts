/** Checks the option `backup`. In the code, the place that it names is the *archive*. */
import { fileURLToPath } from 'node:url'
import { badSecretOption } from '@conclave/runtime'
import { checkHostVersion } from '../../platform/host-versions.ts'
import { warnOnce } from '../../platform/warning.ts'
import { nearMissesIn } from './postgres-near-misses.ts'
import {
  applicationSchemaIn,
  labelOfTable,
  postgresTableOf,
  tableSettings,
  type PostgresTable,
} from './postgres-options.ts'
import { isPostgresUrl, splitPostgresUrl } from './postgres-url.ts'

interface CloudPlace {
  /** Empty, or ends with `/`. */
  readonly prefix: string
  readonly endpoint: string | undefined
}

export type ArchivePlace =
  | PostgresTable
  | { readonly type: 'file'; readonly path: string }
  | (CloudPlace & {
      readonly type: 's3'
      readonly bucket: string
      readonly region: string | undefined
      /** Whether the bucket is in the path or in the host name. Default: the path, if there is an endpoint. */
      readonly addressing: 'path' | 'virtual' | undefined
    })
  | (CloudPlace & { readonly type: 'gs'; readonly bucket: string })
  | (CloudPlace & { readonly type: 'az'; readonly account: string; readonly container: string })

export interface ArchiveLocation {
  /** The URL for messages: it names the place, and has no password and no other settings. */
  readonly label: string
  readonly place: ArchivePlace
  /** How far back an operator can go. */
  readonly keepMs: number
  /** In a database: the schema that the URL chooses for the application's own tables. It is no part of the place. */
  readonly applicationSchema?: string
}

const defaultKeepDays = 3
/** A database has backups of its own, and its space costs more. */
const tableKeepDays = 1 / 24

type Refuse = (advice: string) => never

/** The settings of each kind of URL, beside `keepDays`, and its parser. */
const schemes = new Map([
  ['file:', { settings: [], placeOf: folderOf }],
  ['s3:', { settings: ['endpoint', 'region', 'addressing'], placeOf: s3BucketOf }],
  ['gs:', { settings: ['endpoint'], placeOf: googleBucketOf }],
  ['az:', { settings: ['endpoint'], placeOf: azureContainerOf }],
])

/** Returns true for the URL of a bucket, a database or a folder. */
export function isArchiveUrl(value: unknown): value is string {
  const [, scheme = ''] = (typeof value === 'string' && /^\s*(\w+:)\//.exec(value)) || []
  return schemes.has(scheme.toLowerCase()) || isPostgresUrl(value)
}

/** Returns Conclave's settings in a URL that `archiveOption` accepts. */
export function settingsIn(url: string): readonly (readonly [string, string])[] {
  return isPostgresUrl(url)
    ? (splitPostgresUrl(url)?.ownSettings ?? [])
    : [...new URL(String(url).trim()).searchParams]
}

/** Returns the server of a bucket, if its URL names one. */
export function endpointOf(place: ArchivePlace): string | undefined {
  return 'endpoint' in place ? place.endpoint : undefined
}

/**
 * Returns `null` for no value, or an empty one. Throws `BAD_OPTION`, without the value, which may hold a password. The URL
 * may also have the `otherSettings`.
 */
export function archiveOption(
  given: unknown,
  key = 'backup',
  otherSettings: readonly string[] = [],
): ArchiveLocation | null {
  const text = typeof given === 'string' ? given.trim() : given
  if (text === undefined || text === '') return null
  const refuse = (advice: string): never => {
    throw badSecretOption(key, given, advice)
  }
  if (isPostgresUrl(text)) return tableLocationOf(text, key, otherSettings, refuse)
  const url = typeof text === 'string' && URL.canParse(text) ? new URL(text) : undefined
  const scheme = schemes.get(url?.protocol ?? '')
  if (url === undefined || scheme === undefined) {
    return refuse(
      "expected a URL such as 's3://bucket/shop', 'gs://bucket/shop', 'az://account/container/shop', 'postgres://user:password@host/shop' or 'file:///mnt/backups/shop'",
    )
  }
  const known = ['keepDays', ...scheme.settings, ...otherSettings]
  const unknown = [...url.searchParams.keys()].find((one) => !known.includes(one))
  if (unknown !== undefined)
    refuse(
      `it has the setting ${JSON.stringify(unknown)}, but only these exist: ${known.join(', ')}`,
    )
  const keepMs = keepMsOf(url.searchParams.get('keepDays') ?? defaultKeepDays, refuse)
  const place = scheme.placeOf(url, refuse)
  const label = `${url.protocol}//${url.host}${url.pathname}`
  maybeWarnOfLeftover(text as string, key, label)
  maybeWarnOfLostSetting(url, key, scheme.settings, label)
  return { label, place, keepMs }
}

function tableLocationOf(
  text: string,
  key: string,
  otherSettings: readonly string[],
  refuse: Refuse,
): ArchiveLocation {
  const url =
    splitPostgresUrl(text) ??
    refuse(
      "expected 'postgres://user:password@host:5432/database?setting=value&setting=value'. In a password or a value, write / ? # & @ as %2F %3F %23 %26 %40",
    )
  const known = ['keepDays', ...tableSettings, ...otherSettings]
  const own = new Map(url.ownSettings)
  const unknown = [...own.keys()].find((one) => !known.includes(one))
  if (unknown !== undefined)
    refuse(
      `it has the setting ${JSON.stringify(`conclave.${unknown}`)}, but only these can follow "conclave.": ${known.join(', ')}`,
    )
  const keepMs = keepMsOf(own.get('keepDays') ?? tableKeepDays, refuse)
  const place = postgresTableOf(url, refuse)
  checkHostVersion('pg')
  for (const meant of nearMissesIn(url, known)) {
    warnOnce(
      'CONCLAVE_BAD_OPTION',
      `option ${key} ignores a setting, because the URL of a database needs ${meant} in exactly this spelling, and directly after ? or &. The data is at ${labelOfTable(place)}`,
    )
  }
  return { label: labelOfTable(place), place, keepMs, applicationSchema: applicationSchemaIn(url) }
}

function keepMsOf(given: string | number, refuse: Refuse): number {
  const keepDays = Number(given)
  if (keepDays > 0 && keepDays <= 3_650) return keepDays * 86_400_000
  return refuse('keepDays must be a number above 0, and at most 3650')
}

/** Warns of what a shell would have removed, but an env file has kept. A service may already have its data there. */
function maybeWarnOfLeftover(text: string, key: string, label: string): void {
  const hasVariable = /\$\{.*\}/.test(text)
  if (!hasVariable && !/\s#/.test(text)) return
  const flaw = hasVariable
    ? '${…}, a variable that nothing has expanded, so several environments may share this URL'
    : '" #", as before a comment, and the space counts as part of the URL'
  warnOnce(
    'CONCLAVE_BAD_OPTION',
    `option ${key} has ${flaw}. The data is at ${label}: another prefix would begin empty, so copy the data before you correct it`,
  )
}

/**
 * Warns of a setting that was appended with the wrong separator, and so became part of the path or of another value. Only
 * the `placeSettings` tolerate such a value: the checks of all others refuse it.
 */
function maybeWarnOfLostSetting(
  url: URL,
  key: string,
  placeSettings: readonly string[],
  label: string,
): void {
  const warnOf = (setting: string, why: string): void =>
    warnOnce('CONCLAVE_BAD_OPTION', `option ${key} ignores its setting ${setting}, ${why}`)
  for (const [, owner = '', lost = ''] of url.search.matchAll(/[?&](\w+)=[^&?]*\?(\w+)=/g)) {
    if (placeSettings.includes(owner))
      warnOf(lost, `because a second ? makes it part of ${owner}. Separate settings with &`)
  }
  const [, inPath] = /&(\w+)=/.exec(url.pathname) ?? []
  if (inPath === undefined) return
  warnOf(
    inPath,
    `because the first setting needs ? instead of &. The data is at ${label}: another prefix would begin empty, so copy the data before you correct it`,
  )
}

function folderOf(url: URL, refuse: Refuse): ArchivePlace {
  try {
    return { type: 'file', path: fileURLToPath(url) }
  } catch {
    return refuse(
      "a file URL needs an absolute path, and so three slashes: 'file:///mnt/backups/shop'",
    )
  }
}

function s3BucketOf(url: URL, refuse: Refuse): ArchivePlace {
  const place = cloudPlaceOf(url, 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY', refuse)
  const [region, addressing] = [settingOf(url, 'region'), settingOf(url, 'addressing')]
  if (addressing !== undefined && addressing !== 'path' && addressing !== 'virtual')
    refuse("addressing must be 'virtual' or 'path'")
  return { type: 's3', bucket: url.hostname, ...place, region, addressing }
}

function googleBucketOf(url: URL, refuse: Refuse): ArchivePlace {
  const place = cloudPlaceOf(url, 'GOOGLE_APPLICATION_CREDENTIALS', refuse)
  return { type: 'gs', bucket: url.hostname, ...place }
}

function azureContainerOf(url: URL, refuse: Refuse): ArchivePlace {
  const { prefix, endpoint } = cloudPlaceOf(url, 'AZURE_STORAGE_KEY', refuse)
  const [container = '', ...rest] = prefix.split('/')
  const account = url.hostname.toLowerCase().replace(/\.blob\.core\.windows\.net$/, '')
  if (container === '' || !/^[a-z\d]+$/.test(account))
    refuse("expected the names of a storage account and a container: 'az://account/container/shop'")
  return { type: 'az', account, container, prefix: rest.join('/'), endpoint }
}

function settingOf(url: URL, key: string): string | undefined {
  return url.searchParams.get(key) || undefined
}

/** `variables` names the cloud's usual credentials. */
function cloudPlaceOf(url: URL, variables: string, refuse: Refuse): CloudPlace {
  const endpoint = settingOf(url, 'endpoint')
  const server = endpoint !== undefined && URL.canParse(endpoint) ? new URL(endpoint) : undefined
  if ([url, server].some((one) => one?.username || one?.password)) {
    refuse(`it must not hold credentials: set ${variables}, or use a role`)
  }
  if (endpoint !== undefined && !/^https?:$/.test(server?.protocol ?? ''))
    refuse("endpoint must be a URL such as 'http://minio:9000'")
  if (url.hostname === '' || url.port !== '')
    refuse(
      `expected the name of a bucket after '${url.protocol}//'; give the server as ?endpoint=http://minio:9000`,
    )
  const parts = url.pathname.split('/').filter((one) => one !== '')
  let prefix: string
  try {
    prefix = parts.map((one) => `${decodeURIComponent(one)}/`).join('')
  } catch {
    return refuse('write a % in its path as %25')
  }
  return { prefix, endpoint }
}
