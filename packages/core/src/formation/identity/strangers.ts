/**
 * Decides by where a replica runs whether it may start a stopped service. While replicas run, they refuse a stranger themselves.
 * One that has waited for a full stop would run the service's jobs, and then refuse the service's own replicas.
 *
 * Invariant U24: without the service's data, a replica starts the service only at the site and in the environment that the head
 * records, or at the one that its URL declares. A preview declares nothing for a service that is no preview.
 */
import { excludes, noEnvironment } from '../../ensemble/environment.ts'
import type { ArchiveOptions, Head, HeadReading, OwnerProfile } from '../../step/archive.ts'
import { isOwners, profileOf, type OwnData } from '../archive/head/own-data.ts'
import type { Stranger } from '../support/identity-reasons.ts'

type Found = Extract<HeadReading, { readonly version: string }>
type Whereabouts = Pick<ArchiveOptions, 'site' | 'environment'>
type Own = Whereabouts & Pick<ArchiveOptions, 'movedToSite' | 'origin' | 'route' | 'isDatabase'>

/** Returns why a replica may not claim the head, or `null` if it may. */
export function strangerAt(reading: Found, own: Own, data: OwnData): Stranger | null {
  const { head } = reading
  if (isCopy(reading, own) || isOwners(data, head)) return null
  const stranger = otherEnvironmentOf(head, own) ?? otherSiteOf(head, own)
  const isDeclared = stranger?.declaration !== undefined && stranger.declaration === own.movedToSite
  return isDeclared ? null : stranger
}

/** Returns how the process differs if the head's service would refuse it in a handshake (U25). */
export function otherEnvironmentOf(head: Head, own: Whereabouts): Stranger | null {
  const { environment = noEnvironment } = own
  const { site, environment: recorded } = profileOf(head) ?? {}
  const isPreview = recorded === undefined ? site?.isPreview : recorded.preview !== ''
  if (environment.preview !== '' && isPreview === false) return { type: 'preview' }
  if (recorded === undefined || !excludes(recorded, environment)) return null
  return { type: 'environment', own: environment, recorded, declaration: declarationOf(own) }
}

/** Returns what a leader records about where the service runs. One that states no environment passes on that of its site. */
export function whereaboutsAfter(
  head: Head,
  { site, environment = noEnvironment }: Whereabouts,
): Pick<OwnerProfile, 'site' | 'environment'> {
  const before = profileOf(head)
  const passesOn = environment.id === '' && site !== undefined && site === before?.site?.name
  const { platform, id } = (passesOn && before.environment) || environment
  const { preview } = environment
  return {
    site: site === undefined ? undefined : { name: site, isPreview: preview !== '' },
    environment: { platform, id, preview },
  }
}

function otherSiteOf(head: Head, own: Whereabouts): Stranger | null {
  const recorded = profileOf(head)?.site?.name
  if (own.site === undefined || recorded === undefined || own.site === recorded) return null
  // Every laptop would match the declaration of no site.
  const declaration = own.site === '' ? undefined : declarationOf(own)
  return { type: 'site', own: own.site, recorded, declaration }
}

/** Returns the value of `movedToSite`. It names the destination, so it opens nothing for a process that has merely inherited the URL. */
function declarationOf({ site = '', environment = noEnvironment }: Whereabouts): string {
  const { id, preview } = environment
  return [site, preview || id].filter((part) => part !== '').join('/')
}

/** A copy for staging runs elsewhere on purpose. A database tells which heads it has inherited, and a bucket has another path. */
function isCopy({ head, inherited }: Found, own: Own): boolean {
  const { origin, route = own.route } = profileOf(head) ?? {}
  return own.isDatabase ? inherited === true && origin !== own.origin : route !== own.route
}
