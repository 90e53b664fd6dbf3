/**
 * Finds the settings that a `postgres://` URL was meant to have, but that count as those of another driver. They stay without
 * effect, because a service may already have its data at the place that the URL names without them.
 */
import type { PostgresUrl } from './postgres-url.ts'

/** Without these, a connection is less safe than its URL looks. */
const tlsSettings = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslaccept', 'channel_binding']

/** Returns the correct names. `own` can follow `conclave.`. Returns no text of the URL, which may be part of a password. */
export function nearMissesIn({ settings }: PostgresUrl, own: readonly string[]): readonly string[] {
  const keys = [...settings.keys()].filter((key) => !tlsSettings.includes(key))
  // After a wrong separator, a setting is part of the previous value.
  const swallowed = [...settings].flatMap(([key, value]) =>
    key.endsWith('password')
      ? []
      : (value.match(/(?<=[;,\s])(?:conclave|ssl)[\w.-]+(?==)/gi) ?? []),
  )
  return [...keys, ...swallowed].flatMap((key) => meantBy(key, own) ?? [])
}

function meantBy(key: string, own: readonly string[]): string | undefined {
  const letters = lettersOf(key)
  // The first form also covers a misspelt `conclave`. A bare `port` is the database's.
  const name = own.find(
    (one) =>
      new RegExp(`^con[aclve]{3,6}${lettersOf(one)}$`).test(letters) ||
      (one !== 'port' && letters === lettersOf(one)),
  )
  if (name !== undefined) return `conclave.${name}`
  return tlsSettings.find((one) => letters === lettersOf(one))
}

/** `amp;` is what remains of an `&` that was copied from HTML. */
function lettersOf(key: string): string {
  return key.toLowerCase().replace(/amp;|[^a-z]/g, '')
}
