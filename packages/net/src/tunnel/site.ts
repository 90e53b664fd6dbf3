/**
 * Decides whom a replica admits to the tunnel. The network used to keep out a laptop or a preview with production's
 * variables, and the database does not. This rule prevents such accidents. It authenticates nobody: the handshake does.
 */

/** Where a process runs. */
export interface Site {
  /** The known platform, or the setting `conclave.site`. Empty without both. */
  readonly name: string
  /** Tells one preview of a pull request from another. Empty outside of previews. */
  readonly preview: string
}

/** A `guest` is a client that takes no work. */
export type Standing = 'member' | 'guest'

/** Returns true if a replica at `own` accepts a connection from `other`. */
export function admits(own: Site, other: Site, standing: Standing): boolean {
  if (standing === 'guest') return other.preview === '' || other.preview === own.preview
  return own.name !== '' && other.name === own.name && other.preview === own.preview
}

export function encodeSite({ name, preview }: Site): string {
  return `${name} ${preview}`
}

/** The text is not authenticated, and may be shown in a log, so only plain characters pass. */
export function decodeSite(text: string): Site {
  const [name = '', preview = ''] = text
    .split(' ', 2)
    .map((part) => part.slice(0, 64).replace(/[^\w.-]/g, '?'))
  return { name, preview }
}

/** Says why a replica at `theirs` has not admitted this process as a member, and what to do if it belongs there. */
export function describeOtherSite(own: Site, theirs: Site): string {
  if (own.preview !== theirs.preview) {
    const [one, other] = [own, theirs].map(({ preview }) =>
      preview === '' ? 'no preview' : `the preview ${preview}`,
    )
    return `this process is part of ${one}, and the service of ${other}. Give each preview its own database, or its own conclave.prefix`
  }
  const [one, other] = [own, theirs].map(({ name }) =>
    name === '' ? 'on no known platform' : `at the site ${name}`,
  )
  const remedy =
    theirs.name === ''
      ? 'stop the replicas, and add the same conclave.site=NAME to their URL and to that of this process'
      : `add conclave.site=${theirs.name} to its URL`
  return `this process runs ${one}, and the service ${other}, so it may be neither a replica nor a worker through the database. If it does belong to the service, ${remedy}`
}
