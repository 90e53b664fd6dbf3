/**
 * What a load is asked to do. There are two: wire-load.ts for ZooKeeper's protocol, and etcd/ for etcd's
 * own. Both use the same paths and values, and count in the same way.
 */

/**
 * What one request does:
 * - `set` and `get`: the connection's own znode
 * - `mixed`: the same, nine `get` for one `set`
 * - `multi`: sets ten znodes in one transaction
 * - `children`: lists 1,000 children
 * - `create`: makes a sequential znode
 */
export type Operation = 'set' | 'get' | 'mixed' | 'multi' | 'children' | 'create'

/** The shape of a load. */
export interface LoadShape {
  readonly operation: Operation
  readonly valueBytes: number
  /** Number of requests that each connection keeps outstanding. */
  readonly outstanding: number
}

export type LoadRequest =
  /** Connects to the ports by turns, after closing all earlier connections. */
  | { readonly type: 'connect'; readonly ports: readonly number[]; readonly connections: number }
  /** Sends requests on all connections. Answers with a `Turn`. */
  | ({ readonly type: 'run'; readonly seconds: number } & LoadShape)
  /** Watches one znode on every connection, and sets it. Answers with the ms until all have the event. */
  | { readonly type: 'watch' }
  /** Creates this many znodes of 100 B, 1,000 below each parent. */
  | { readonly type: 'fill'; readonly znodes: number }
  /** Starts a write on each port every 10 ms, over new connections. Answers once one has succeeded. */
  | { readonly type: 'first-write'; readonly ports: readonly number[] }

/** The result of one turn. The first tenth of the time is warm-up, and not counted. */
export interface Turn {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly errors: number
  /** All answers, including those before and after the measured time. */
  readonly answers: number
}

export const childrenPerParent = 1_000
