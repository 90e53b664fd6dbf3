/**
 * Keeps the copies of a deployment apart. A platform copies production's variables into previews and duplicated environments,
 * and says in further variables which of them a process runs in. This rule prevents accidents, and authenticates nobody.
 *
 * Invariant U25: a service admits no process of another environment, on any route.
 */

/** What a platform states about a process. No setting overrides it. Each field is empty if nothing is stated. */
export interface Environment {
  /** The platform that has given `id`. */
  readonly platform: string
  /** Stays the same from one deploy to the next. */
  readonly id: string
  /** Tells one preview of a pull request from another. */
  readonly preview: string
}

export const noEnvironment: Environment = { platform: '', id: '', preview: '' }

/** Returns true if a service refuses every connection of a process. The ids of two platforms say nothing about each other. */
export function excludes(service: Environment, process: Environment): boolean {
  if (process.preview !== '' && process.preview !== service.preview) return true
  return service.platform === process.platform && service.id !== process.id
}

/** Returns true if the replicas of two environments may not be members of one service. */
export function areApart(one: Environment, other: Environment): boolean {
  return excludes(one, other) || excludes(other, one)
}

/** Returns a phrase that can follow "runs in". */
export function describeEnvironment({ platform, id, preview }: Environment): string {
  if (preview !== '') return `the preview ${preview}`
  return id === '' ? 'no preview' : `the environment ${id} of ${platform}`
}
