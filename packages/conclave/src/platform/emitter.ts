/** Event emitters that application code listens to. */
import { EventEmitter } from 'node:events'

/**
 * Node warns of a leak at the 11th listener, which a large service reaches legitimately. A real leak, such as one
 * listener per request, still exceeds this limit quickly.
 */
const maxListenersWithoutWarning = 1_000

/** Returns an emitter that warns of a listener leak only above 1,000 listeners of one event. */
export function createEmitter<
  Events extends Record<keyof Events, unknown[]>,
>(): EventEmitter<Events> {
  return new EventEmitter<Events>().setMaxListeners(maxListenersWithoutWarning)
}
