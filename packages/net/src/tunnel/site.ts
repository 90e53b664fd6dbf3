/**
 * Decides whom a replica admits to the tunnel. A laptop with production's variables reaches the database, even where it cannot
 * reach a replica's port. This rule prevents such accidents. It authenticates nobody: the handshake does.
 */
import {
  areApart,
  describeEnvironment,
  describeSite,
  excludes,
  type Environment,
} from '@conclave/core/internal'

/** Where a process runs. */
export interface Site {
  /** The known platform, or the setting `conclave.site`. Empty without both. */
  readonly name: string
  readonly environment: Environment
}

/** A `guest` is a client that takes no work. */
export type Standing = 'member' | 'guest'

/** Returns true if a replica at `own` accepts a connection from `other`. */
export function admits(own: Site, other: Site, standing: Standing): boolean {
  if (standing === 'guest') return !excludes(own.environment, other.environment)
  return own.name !== '' && other.name === own.name && !areApart(own.environment, other.environment)
}

/** 0.13.0 reads only the first two words, and compares them exactly. */
export function encodeSite({ name, environment: { preview, platform, id } }: Site): string {
  return [name, preview, platform, id].join(' ')
}

/** The text is not authenticated, and may be shown in a log, so only plain characters pass. */
export function decodeSite(text: string): Site {
  const [name = '', preview = '', platform = '', id = ''] = text
    .split(' ', 4)
    .map((part) => part.slice(0, 64).replace(/[^\w.-]/g, '?'))
  return { name, environment: { platform, id, preview } }
}

/** Says why a replica at `theirs` has not admitted this process as a member, and what to do if it belongs there. */
export function describeOtherSite(own: Site, theirs: Site): string {
  if (areApart(own.environment, theirs.environment))
    return `this process runs in ${describeEnvironment(own.environment)}, and the service in ${describeEnvironment(theirs.environment)}. Give each preview and environment its own database, or its own conclave.prefix`
  const remedy =
    theirs.name === ''
      ? 'stop the replicas, and add the same conclave.site=NAME&conclave.movedToSite=NAME to their URL and to that of this process'
      : `add conclave.site=${theirs.name} to its URL`
  return `this process runs ${describeSite(own.name)}, and the service ${describeSite(theirs.name)}, so it may be neither a replica nor a worker through the database. If it does belong to the service, ${remedy}`
}
