/**
 * The scans of one session: async iterators over the scans of the core (tree/scan.ts). They end with the session. A
 * long scan regularly yields to the event loop.
 */
import {
  CoordinationError,
  mayRead,
  type ScannedZnode as Found,
  type Zxid,
} from '@conclave/core/internal'
import type { Depth, ReadOptions, Scan, ScannedZnode } from '@conclave/core'
import { nextTurn } from '@conclave/runtime'
import type { StateScan } from './applied-state.ts'
import { cancelledBefore, cancellationError } from '../../platform/cancellation.ts'
import type { SessionHost } from './session-host.ts'
import type { SessionIdentities } from './session-identities.ts'
import type { SessionLife } from '../session-life.ts'
import type { SessionReads } from './session-reads.ts'
import { publicStat } from './session-results.ts'
import { WalkScan } from '../walk-scan.ts'

/** A znode of a scan, and the zxid of the state in which it was found. */
type FoundAt = Found & { readonly at: Zxid }
type Walk = AsyncGenerator<FoundAt, undefined>

/** Maximum number of znodes per turn of the event loop. */
const znodesPerTurn = 1_000

export class SessionScans {
  readonly #host: SessionHost
  readonly #life: SessionLife
  readonly #reads: SessionReads
  readonly #identities: SessionIdentities
  readonly #active = new Set<StateScan>()

  constructor(
    host: SessionHost,
    life: SessionLife,
    reads: SessionReads,
    identities: SessionIdentities,
  ) {
    this.#host = host
    this.#life = life
    this.#reads = reads
    this.#identities = identities
  }

  scan(path: string, depth: Depth, options: ReadOptions): Scan {
    return new WalkScan(this.#walk('scan', path, depth, options), publicZnode)
  }

  async countDescendants(path: string, options: ReadOptions | undefined): Promise<number> {
    let count = 0
    const walk = this.#walk('countDescendants', path, 'subtree', options)
    for await (const { path: found } of walk) if (found !== path) count += 1
    return count
  }

  /** Ends all scans, because the session is over. */
  endAll(): void {
    for (const scan of this.#active) scan.close()
    this.#active.clear()
  }

  /** Yields the znode at the path and those below it. */
  async *#walk(name: string, path: string, depth: Depth, options: ReadOptions | undefined): Walk {
    const what = `${name} ${path}`
    const { maxScanBytes } = this.#host.limits
    const scan = await this.#begin(name, path, depth, options)
    this.#active.add(scan)
    try {
      for (let count = 1; ; count += 1) {
        this.#throwIfEnded(what, path)
        const cancelled = cancelledBefore(options)
        if (cancelled !== undefined) {
          const so = 'the rest was not read'
          throw cancellationError(cancelled, what, { outcome: 'not-applied', path, so })
        }
        const next = scan.next()
        const found = next instanceof Promise ? await next : next
        if (scan.isOverrun) throw overrun(what, path, maxScanBytes)
        // Check again: the session, and the scan with it, may have ended during the await.
        this.#throwIfEnded(what, path)
        if (found === null) return undefined
        if (mayRead(found, this.#identities.list)) yield { ...found, at: scan.at }
        if (count % znodesPerTurn === 0) await nextTurn()
      }
    } finally {
      scan.close()
      this.#active.delete(scan)
    }
  }

  async #begin(
    name: string,
    path: string,
    depth: Depth,
    options: ReadOptions | undefined,
  ): Promise<StateScan> {
    let begun: StateScan | Promise<StateScan> | undefined
    try {
      return await this.#reads.ask(name, path, options, () => {
        begun = this.#host.state.scan(path, depth, this.#identities.list)
        return begun
      })
    } catch (error) {
      // If the caller cancelled while the scan was opening, close it here: nothing else would.
      Promise.resolve(begun).then(
        (scan) => scan?.close(),
        () => undefined,
      )
      throw error
    }
  }

  #throwIfEnded(what: string, path: string): void {
    if (this.#life.isOver) throw this.#life.errorFor(what, 'not-applied', path)
  }
}

function publicZnode({ path, at, ...reading }: FoundAt): ScannedZnode {
  // Data from the peer's thread belongs to Node's realm, which is not the application's under Jest.
  return {
    path,
    zxid: at,
    data: new Uint8Array(reading.data ?? []),
    stat: publicStat(reading.stat),
  }
}

function overrun(what: string, path: string, maxScanBytes: number): CoordinationError {
  const bound = String(maxScanBytes)
  return new CoordinationError(
    'LIMIT_EXCEEDED',
    `${what} is overrun: more has changed since it began than limits.maxScanBytes of ${bound} bytes can keep; take faster, scan less at a time, or raise it`,
    { path },
  )
}
