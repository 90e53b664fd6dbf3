/** Tells whether work that a callback has started still listens to its signal. */
import { getEventListeners } from 'node:events'

/** The source of the listener that `fetch` adds, once that is known. */
let fetchListener: string | undefined

/** Returns the listeners of the abort. It omits that of `fetch`, which stays after the response, at least until a garbage collection. */
export function listenersOf(signal: AbortSignal): readonly unknown[] {
  const listeners = allListenersOf(signal)
  if (listeners.length === 0) return listeners
  fetchListener ??= findFetchListener()
  return listeners.filter((one) => String(one) !== fetchListener)
}

function allListenersOf(signal: AbortSignal): readonly unknown[] {
  try {
    return getEventListeners(signal, 'abort')
  } catch {
    // Throws for a jsdom signal.
    return []
  }
}

/** Each version of Node has another. A `Request` adds it without sending anything. */
function findFetchListener(): string {
  if (typeof Request !== 'function') return ''
  const { signal } = new AbortController()
  new Request('data:,', { signal })
  return String(allListenersOf(signal)[0])
}
