/** Finds the listeners of a channel. That takes one lookup, and one more for each length of a subscribed prefix. */

/** One channel, or all that begin with a prefix. */
export type Route = string | { readonly prefix: string }

/** Returns a string that only equal routes share. */
export function routeName(route: Route): string {
  return typeof route === 'string' ? `=${route}` : `*${route.prefix}`
}

export class Routes<T> {
  /** Unbounded, because the application decides how many listeners it has. A route leaves with its last listener. */
  readonly #byChannel = new Map<string, Set<T>>()
  /** By the length of the prefix, and then by the prefix. */
  readonly #byPrefix = new Map<number, Map<string, Set<T>>>()

  /** Adds a listener, and returns the function that removes it. */
  add(route: Route, listener: T): () => void {
    if (typeof route === 'string') return addTo(this.#byChannel, route, listener)
    const { length } = route.prefix
    const ofLength = this.#byPrefix.get(length) ?? new Map<string, Set<T>>()
    this.#byPrefix.set(length, ofLength)
    const remove = addTo(ofLength, route.prefix, listener)
    return () => {
      remove()
      if (ofLength.size === 0) this.#byPrefix.delete(length)
    }
  }

  find(channel: string): T[] {
    const found = [...(this.#byChannel.get(channel) ?? [])]
    for (const [length, ofLength] of this.#byPrefix) {
      for (const listener of ofLength.get(channel.slice(0, length)) ?? []) found.push(listener)
    }
    return found
  }
}

function addTo<T>(sets: Map<string, Set<T>>, key: string, item: T): () => void {
  const set = sets.get(key) ?? new Set()
  sets.set(key, set.add(item))
  return () => {
    set.delete(item)
    if (set.size === 0) sets.delete(key)
  }
}
