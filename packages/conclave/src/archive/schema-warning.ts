/**
 * Warns of a URL whose schema differs from that of the service which it joins. Conclave ignores that setting, so two deployments
 * that it keeps apart in the application's tables become one service. Another default for the prefix would hide their data.
 */
import type { Head } from '@conclave/core/internal'
import type { ArchiveLocation } from './url/archive-options.ts'

/** The labels and schemas of this process that have warned. A replica opens its archive again after a restore. */
const warned = new Set<string>()

/** Returns a function for each head that is read. The head of an older version names no schema. */
export function schemaWarner(
  { label, applicationSchema: own }: ArchiveLocation,
  warn: (code: string, message: string) => void,
): (head: Head) => void {
  const key = `${label} ${String(own)}`
  return ({ profile }) => {
    const other = profile?.applicationSchema
    if (own === undefined || other === undefined || other === own || warned.has(key)) return
    warned.add(key)
    warn(
      'CONCLAVE_PREFIX_SHARED',
      `this process may share the data of another deployment. Its URL has the schema ${JSON.stringify(own)}, and the service at ${label} has ${JSON.stringify(other)}, but Conclave ignores schema and search_path. To keep them apart, give each its own conclave.prefix in the URL, and start this one on an empty directory. If they are one service, give them the same URL`,
    )
  }
}
