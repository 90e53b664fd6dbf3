/**
 * Splits a `postgres://` URL as libpq does. `new URL` and the parser of `pg` refuse several hosts, and can take a part of a
 * password for the database, which messages show. postgres-options.ts says what the parts mean.
 */

export interface PostgresUrl {
  /** Each part is decoded, and empty if the URL lacks it. */
  readonly user: string
  readonly password: string
  readonly hosts: readonly { readonly host: string; readonly port: string }[]
  readonly database: string
  /** The settings of libpq and of the application's driver, without the empty ones. */
  readonly settings: ReadonlyMap<string, string>
  /** The settings that begin with `conclave.`, without that. */
  readonly ownSettings: readonly (readonly [string, string])[]
}

const urlForm = /^\w+:\/\/(?:([^/?#]*)@)?([^/?#@]*)(?:\/([^?#@]*))?(?:\?([^#]*))?$/
const hostForm = /^(?:\[([\w:.%]+)\]|([\w.%-]*))(?::(\d*))?$/
const ownStart = 'conclave.'
/** In any other setting, an @ more likely ends a password that has a raw `?`. */
const settingWithAt = /^(user|password|host|options|application_name|ssl\w+)=/

/** Returns true for a URL that begins with `postgres://` or `postgresql://`. */
export function isPostgresUrl(value: unknown): value is string {
  return typeof value === 'string' && /^\s*postgres(ql)?:\/\//i.test(value)
}

/** Returns `undefined` if the URL is malformed, so that any part of it may belong to the password. */
export function splitPostgresUrl(text: string): PostgresUrl | undefined {
  const [whole, login = '', authority = '', path = '', query = ''] = urlForm.exec(text.trim()) ?? []
  const hosts = authority.split(',').map((one) => hostForm.exec(one))
  // A second ? separates too, so that a setting can be appended to a URL that may have some.
  const pairs = query.split(/[&?]/).filter((one) => one !== '')
  const isSetting = (pair: string): boolean =>
    pair.includes('=') && (!pair.includes('@') || settingWithAt.test(pair))
  if (whole === undefined || hosts.includes(null) || /&.*=/.test(path) || !pairs.every(isSetting))
    return undefined
  const [user, password] = splitAt(':', login)
  const settings = pairs.map((pair) => splitAt('=', withSpaces(pair)))
  return {
    user,
    password,
    hosts: hosts.map((one) => ({ host: decode(one?.[1] ?? one?.[2] ?? ''), port: one?.[3] ?? '' })),
    database: decode(path),
    settings: new Map(settings.filter(([key, value]) => !key.startsWith(ownStart) && value !== '')),
    ownSettings: settings
      .filter(([key]) => key.startsWith(ownStart))
      .map(([key, value]) => [key.slice(ownStart.length), value]),
  }
}

/**
 * `URLSearchParams` writes a space as `+`, and `pg` reads it so. For libpq it is a plus, as in `TimeZone=Etc/GMT+1`. So it is a
 * space only where `options` needs one: after `-c` or a backslash, and before the next option.
 */
function withSpaces(pair: string): string {
  if (!pair.startsWith('options=')) return pair
  return pair.replace(/(?<=(?:^options=|\+|%20| )-c|%5C|\\)\++|\++(?=-)/gi, ' ')
}

function splitAt(separator: string, text: string): readonly [string, string] {
  const [first = '', ...rest] = text.split(separator)
  return [decode(first), decode(rest.join(separator))]
}

/** Text that is not validly encoded, such as the password `100%sure`, stands for itself. */
export function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
