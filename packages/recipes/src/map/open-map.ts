/** Lets operator tools use a map with a single session, without joining its app. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { parentOf, validatePath } from '@conclave/core/internal'
import { checkCallOptions } from '@conclave/runtime'
import { sessionsOf } from '../support/calls/sessions.ts'
import { systemClock } from '../support/clock.ts'
import { systemEntropy } from '../support/entropy.ts'
import { Layout } from '../table/layout.ts'
import { highestLimits, Tables } from '../table/table.ts'
import { SharedMap } from './shared-map.ts'

/**
 * Returns the map at `path`, such as `/shop/maps/codes`, for the life of the session. The options of a map are not
 * stored, so this one has the highest limits and no default expiry. Rejects with `BAD_ARGUMENT` if there is no such map.
 * A service calls `app.map(name)` instead.
 */
export async function openMap<T = unknown>(
  session: Session,
  path: string,
  call: Call = {},
): Promise<SharedMap<T>> {
  validatePath(path)
  checkCallOptions(call)
  const options = { read: 'linearizable', signal: call.signal, timeoutMs: call.timeoutMs } as const
  // A limiter has the same znodes.
  const isInMaps = path !== '/' && parentOf(path).endsWith('/maps')
  if (!isInMaps || (await session.exists(new Layout(path).keys, options)) === undefined) {
    const message = `there is no map at ${path}: it exists once a service has written to it; check the name`
    throw new CoordinationError('BAD_ARGUMENT', message, { path })
  }
  return new SharedMap(guestTables(session), path, path, highestLimits)
}

/** Returns tables that use only this session, and leave the removal of expired keys to the service. */
export function guestTables(session: Session): Tables {
  const guest = Object.assign(sessionsOf(session, systemClock, systemEntropy), {
    currentSession: session,
    onError: () => undefined,
    isGuest: true,
  })
  return new Tables(guest)
}
