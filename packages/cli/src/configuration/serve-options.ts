/** The two forms of a server's options: a peer with an id, and a replica that discovers the others. */
import type { EnsembleDiscovery, OpenOptions, ReplicaOptions } from 'conclave'

export type ServeOptions = OpenOptions | ReplicaOptions

/** Returns the options of discovery in their long form; `undefined` for a standalone peer or a list of members. */
export function discoveryIn(ensemble: ServeOptions['ensemble']): EnsembleDiscovery | undefined {
  if (typeof ensemble === 'string') {
    return ensemble === 'standalone' ? undefined : { discover: ensemble }
  }
  if (Array.isArray(ensemble)) {
    return typeof ensemble[0] === 'string' ? { discover: ensemble as string[] } : undefined
  }
  // A JSON file may contain anything. `open` checks it later.
  const value: unknown = ensemble
  return typeof value === 'object' && value !== null ? (value as EnsembleDiscovery) : undefined
}

/** Returns true for the options of a standalone peer, or of one in a list of members. */
export function isListed(options: ServeOptions): options is OpenOptions {
  return discoveryIn(options.ensemble) === undefined
}
