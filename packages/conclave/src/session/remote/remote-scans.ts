/**
 * The scans of a remote session. ZooKeeper's protocol has no snapshot reads, so the whole subtree is loaded before the
 * first znode is returned: see subtree-reading.ts.
 */
import type { CoordinationError, Zxid } from '@conclave/core/internal'
import type { Depth, ReadOptions, Scan, ScannedZnode } from '@conclave/core'
import { wireErrors, type Chroot, type Client, type Watcher } from '@conclave/zookeeper'
import { cancellationError, onCancelled } from '../../platform/cancellation.ts'
import type { SessionLife } from '../session-life.ts'
import { WalkScan } from '../walk-scan.ts'
import type { RemoteCalls } from './remote-calls.ts'
import type { RemoteReads } from './remote-reads.ts'
import { OneShotSubtree } from './one-shot-subtree.ts'
import { failureOf, readRefusal } from './remote-errors.ts'
import {
  SubtreeReading,
  type Subtree,
  type SubtreeOptions,
  type SubtreeListener,
} from './subtree-reading.ts'

interface ReadSubtree {
  readonly subtree: Subtree
  readonly zxid: Zxid
}

export class RemoteScans {
  readonly #client: Client
  readonly #calls: RemoteCalls
  readonly #reads: RemoteReads
  readonly #life: SessionLife
  readonly #chroot: Chroot

  constructor(
    client: Client,
    calls: RemoteCalls,
    reads: RemoteReads,
    life: SessionLife,
    chroot: Chroot,
  ) {
    this.#client = client
    this.#calls = calls
    this.#reads = reads
    this.#life = life
    this.#chroot = chroot
  }

  scan(path: string, depth: Depth, call: ReadOptions): Scan {
    const { maxScanBytes } = this.#calls.limits
    const what = { path, depth, chroot: this.#chroot, maxBytes: maxScanBytes }
    return new WalkScan(this.#walk(what, call), (znode) => znode)
  }

  async *#walk(
    options: SubtreeOptions,
    call: ReadOptions,
  ): AsyncGenerator<ScannedZnode, undefined> {
    // Read the root first, to get the usual errors of a read, and a `sync` if the scan is linearizable.
    await this.#reads.get(options.path, call)
    const { subtree, zxid } = await this.#read(options, call)
    for (const [path, reading] of subtree) {
      if (this.#life.isOver) throw this.#life.errorFor(`scan ${options.path}`)
      yield { path, zxid, ...reading }
    }
    return undefined
  }

  /**
   * Loads a consistent snapshot of the subtree. A temporary watch tells which znodes change during the load, and must
   * be read again. Servers before ZooKeeper 3.6 refuse that watch, and `OneShotSubtree` takes over.
   */
  #read(options: SubtreeOptions, call: ReadOptions): Promise<ReadSubtree> {
    const { path, chroot } = options
    const what = `scan ${path}`
    return new Promise((resolve, reject: (error: Error) => void) => {
      let reading: SubtreeReading | undefined
      let oneShots: OneShotSubtree | undefined
      const cleanUp = (): void => {
        release?.()
        reading?.cancel()
        oneShots?.cancel()
        this.#client.watches.remove(watcher)
      }
      const fail = (error: CoordinationError): void => {
        cleanUp()
        reject(error)
      }
      const { order } = this.#calls
      const listener: SubtreeListener = {
        onRead: (subtree, zxid) => {
          cleanUp()
          order.run(() => {
            if (subtree.length > 0) resolve({ subtree, zxid })
            else reject(readRefusal(wireErrors.noNode, what, path))
          })
        },
        onFailed: (error) => fail(failureOf(error, this.#life, what, path)),
      }
      const watcher: Watcher = {
        path: chroot.whole(path),
        isRecursive: true,
        onArmed: () => {
          reading = new SubtreeReading(this.#client, options, listener)
        },
        onEvent: (event, whole) => {
          const own = chroot.own(whole)
          if (own !== undefined) reading?.onEvent(event, own)
        },
        onBroken: () => reading?.restart(),
        onRefused: (why) => {
          if (why === wireErrors.unimplemented) {
            reading?.cancel()
            oneShots = new OneShotSubtree(this.#client, order, options, listener)
          } else listener.onFailed(why)
        },
      }
      const release = onCancelled(call, this.#calls.clock, (cancellation) => {
        fail(
          cancellationError(cancellation, what, {
            outcome: 'not-applied',
            path,
            so: 'nothing was read',
          }),
        )
      })
      this.#client.watches.add(watcher)
    })
  }
}
