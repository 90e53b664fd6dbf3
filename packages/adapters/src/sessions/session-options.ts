/** The options of the stores for sessions. sessions.ts and local-sessions.ts check them. */
import type { MapOptions } from '@conclave/recipes'

const mapKeys = ['ttlMs', 'maxKeys', 'maxBytes', 'evict']
export const optionKeys = [
  ...mapKeys,
  'timeoutMs',
  'hashKeys',
  'disableTouch',
  'read',
  'maxStaleMs',
  'isLoggedIn',
]

/** Options of the stores for sessions, beside those of `app.map`. */
export interface SessionStoreOptions extends MapOptions {
  /**
   * How long a session lasts after it was last saved or renewed, if its cookie has no `maxAge` or `expires`, in ms.
   * `Infinity` counts as 10,000 days. Default: 86,400,000, a day.
   */
  readonly ttlMs?: number | undefined
  /**
   * The limit of each read and write, in ms. Default: 4 s without an answer of the ensemble, and 50 ms during a known
   * outage.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Stores new sessions under the SHA-256 digests of their ids.
   * Existing sessions stay valid. Default: false.
   */
  readonly hashKeys?: boolean | undefined
  /** For express-session: a request that does not change its session does not renew it either. Default: false. */
  readonly disableTouch?: boolean | undefined
  /**
   * Both kinds see every save and logout that has been answered. Without a quorum, `linearizable` fails, and `local` uses
   * the session that the replica has after a second. Default: `linearizable`.
   */
  readonly read?: 'linearizable' | 'local' | undefined
  /**
   * With `read: 'local'`: how far a replica that is cut off may fall behind before its reads fail, in ms, from 1,000.
   * A logout is never seen later than that. Default: 120,000, which outlasts a takeover.
   */
  readonly maxStaleMs?: number | undefined
  /**
   * Tells whether a stored session has a user. A full store then ends other sessions to make room,
   * even without `evict`. Default: every session that has data, unless a GET, HEAD or OPTIONS request has
   * saved it first, and it was never used since.
   */
  // The type of a session is the application's.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly isLoggedIn?: ((session: any) => boolean) | undefined
}

export function mapOptionsOf(options: SessionStoreOptions): MapOptions {
  return Object.fromEntries(Object.entries(options).filter(([key]) => mapKeys.includes(key)))
}
