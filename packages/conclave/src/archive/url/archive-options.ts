/** Checks the option `backup`. In the code, the place that it names is the *archive*. */
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { CoordinationError } from '@conclave/core'
import { badSecretOption } from '@conclave/runtime'
import { checkHostVersion } from '../../platform/host-versions.ts'
import {
  applicationSchemaIn,
  labelOfTable,
  postgresTableOf,
  tableSettings,
  type PostgresTable,
} from './postgres-options.ts'
import { isPostgresUrl, splitPostgresUrl } from './postgres-url.ts'
import { hasSecret, masked, mistakesIn } from './url-mistakes.ts'
import { bucketSpelling, postgresSpelling, type Spelling } from './url-spelling.ts'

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
  /** In a cloud's bucket, which charges for each request: how often the leader may save new writes, on average. */
  readonly appendsPerSecond?: number
  /** In a database: the schema that the URL chooses for the application's own tables. It is no part of the place. */
  readonly applicationSchema?: string
  /** Accepts data that has another secret or schema. A replica that waits for that prints the value. */
  readonly adopt?: string
  /** Lets a replica at this site, or in this environment, start a service that has run elsewhere. A replica that waits for that prints the value. */
  readonly movedToSite?: string
}

const commonSettings = ['keepDays', 'adopt', 'movedToSite']
const defaultKeepDays = 3
const defaultAppendsPerSecond = 4
/** A database has backups of its own, and its space costs more. */
const tableKeepDays = 1 / 24

const expectedUrl =
  "expected a URL such as 's3://bucket/shop', 'gs://bucket/shop', 'az://account/container/shop', 'postgres://user:password@host/shop' or 'file:///mnt/backups/shop'"
const expectedDatabaseUrl =
  "expected 'postgres://user:password@host:5432/database?setting=value&setting=value'. In a password or a value, write / ? # & @ as %2F %3F %23 %26 %40"
const noCredentials = "it must not hold credentials: set the cloud's variables, or use a role"

type Refuse = (advice: string) => never

/** One kind of URL. */
interface Syntax {
  readonly spelling: Spelling
  /** Returns false if it is unclear where a password in the corrected URL ends. */
  isShowable(corrected: string): boolean
  /** What to say instead of such a URL. */
  readonly passwordAdvice: string
  /** Takes the URL at its word: it does not look for what was meant. */
  parse(text: string, refuse: Refuse): ArchiveLocation
}

/** The settings of each kind of URL, beside `commonSettings`, and its parser. */
const schemes = new Map([
  ['file:', { settings: [], placeOf: folderOf }],
  [
    's3:',
    { settings: ['endpoint', 'region', 'addressing', 'appendsPerSecond'], placeOf: s3BucketOf },
  ],
  ['gs:', { settings: ['endpoint', 'appendsPerSecond'], placeOf: googleBucketOf }],
  ['az:', { settings: ['endpoint', 'appendsPerSecond'], placeOf: azureContainerOf }],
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
 * Returns `null` for no value, or an empty one. Throws `BAD_OPTION`, and never shows a password. The URL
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
  const syntax = typeof text === 'string' ? syntaxOf(text, otherSettings) : undefined
  if (typeof text !== 'string' || syntax === undefined) return refuse(expectedUrl)
  refuseMistakes(text, key, syntax)
  const location = syntax.parse(text, refuse)
  if (location.place.type === 'postgres') checkHostVersion('pg')
  return location
}

function syntaxOf(text: string, otherSettings: readonly string[]): Syntax | undefined {
  if (isPostgresUrl(text)) {
    const known = [...commonSettings, ...tableSettings, ...otherSettings]
    return {
      spelling: postgresSpelling(known),
      // An env file would cut `user:pass #word@host` off at the #.
      isShowable: (one) =>
        !/#.*@/s.test(text) && splitPostgresUrl(one.replace(/<\w+>/g, '1')) !== undefined,
      passwordAdvice: expectedDatabaseUrl,
      parse: (one, refuse) => tableLocationOf(one, known, refuse),
    }
  }
  const scheme = URL.canParse(text) ? schemes.get(new URL(text).protocol) : undefined
  if (scheme === undefined) return undefined
  const known = [...commonSettings, ...scheme.settings, ...otherSettings]
  return {
    spelling: bucketSpelling(known),
    // It has no place for credentials, so nothing says where they end.
    isShowable: () => !hasSecret(text),
    passwordAdvice: noCredentials,
    parse: (one, refuse) => bucketLocationOf(one, known, scheme.placeOf, refuse),
  }
}

/** Throws `BAD_OPTION` with the corrected URL. If that names other data than the given one, it also has a URL for those. */
function refuseMistakes(text: string, key: string, syntax: Syntax): void {
  const { spelling } = syntax
  const { flaws, corrected } = mistakesIn(text, spelling)
  if (flaws.length === 0) return
  const start = `option ${key} has a mistake in its URL: ${flaws.join('; ')}`
  if (!syntax.isShowable(corrected))
    throw new CoordinationError('BAD_OPTION', `${start}; ${syntax.passwordAdvice}`)
  const [said, meant] = [text, corrected].map((one) => dataNamedBy(one, syntax))
  // A repair can drop the name that marks a secret, so mask first.
  const shown = mistakesIn(masked(text, spelling), spelling)
  const write = `${start}. Write '${shown.corrected}'`
  const data = isDeepStrictEqual(said, meant)
    ? ', which names the same data'
    : `. That names other data: if a service has already run with the mistake, its data is at '${shown.literal}'`
  throw new CoordinationError('BAD_OPTION', said === undefined ? write : write + data)
}

/** Returns what tells a service's data from that of others; `undefined` if no service can have run with this URL. */
function dataNamedBy(text: string, syntax: Syntax): readonly unknown[] | undefined {
  try {
    const { label, place } = syntax.parse(text, (advice) => {
      throw new Error(advice)
    })
    return [label, endpointOf(place), new Map(settingsIn(text)).get('name')]
  } catch {
    return undefined
  }
}

function bucketLocationOf(
  text: string,
  known: readonly string[],
  placeOf: (url: URL, refuse: Refuse) => ArchivePlace,
  refuse: Refuse,
): ArchiveLocation {
  const url = new URL(text)
  const unknown = [...url.searchParams.keys()].find((one) => !known.includes(one))
  // The name may be the rest of a password.
  if (unknown !== undefined && hasSecret(text)) refuse(noCredentials)
  if (unknown !== undefined)
    refuse(
      `it has the setting ${JSON.stringify(unknown)}, but only these exist: ${known.join(', ')}`,
    )
  const keepMs = keepMsOf(url.searchParams.get('keepDays') ?? defaultKeepDays, refuse)
  const label = `${url.protocol}//${url.host}${url.pathname}`
  const place = placeOf(url, refuse)
  const common = { label, place, keepMs, ...declarationsIn(new Map(url.searchParams), refuse) }
  if (place.type === 'file') return common
  const appendsPerSecond = Number(
    url.searchParams.get('appendsPerSecond') ?? defaultAppendsPerSecond,
  )
  if (!(appendsPerSecond >= 1)) refuse('appendsPerSecond must be a number, and at least 1')
  return { ...common, appendsPerSecond }
}

function tableLocationOf(text: string, known: readonly string[], refuse: Refuse): ArchiveLocation {
  const url = splitPostgresUrl(text) ?? refuse(expectedDatabaseUrl)
  const own = new Map(url.ownSettings)
  const unknown = [...own.keys()].find((one) => !known.includes(one))
  if (unknown !== undefined)
    refuse(
      `it has the setting ${JSON.stringify(`conclave.${unknown}`)}, but only these can follow "conclave.": ${known.join(', ')}`,
    )
  const keepMs = keepMsOf(own.get('keepDays') ?? tableKeepDays, refuse)
  const place = postgresTableOf(url, refuse)
  const identity = {
    applicationSchema: applicationSchemaIn(url),
    ...declarationsIn(own, refuse),
  }
  return { label: labelOfTable(place), place, keepMs, ...identity }
}

function declarationsIn(
  settings: ReadonlyMap<string, string>,
  refuse: Refuse,
): Pick<ArchiveLocation, 'adopt' | 'movedToSite'> {
  const [adopt, movedToSite] = [settings.get('adopt'), settings.get('movedToSite')]
  const printed = 'that a replica prints when it starts without that setting'
  if (adopt !== undefined && !/^[\da-f]{8}$/.test(adopt))
    refuse(`adopt must have the eight characters ${printed}`)
  if (movedToSite !== undefined && !/^[\w.-]{1,64}(\/[\w.-]{1,64})?$/.test(movedToSite))
    refuse(`movedToSite must have the value ${printed}, such as 'heroku/app'`)
  return { ...(adopt && { adopt }), ...(movedToSite && { movedToSite }) }
}

function keepMsOf(given: string | number, refuse: Refuse): number {
  const keepDays = Number(given)
  if (keepDays > 0 && keepDays <= 3_650) return keepDays * 86_400_000
  return refuse('keepDays must be a number above 0, and at most 3650')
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
