/**
 * Reads and writes the quotas of a remote session, through the same znodes as ZooKeeper's tools. These znodes are below
 * `/zookeeper/quota` and contain the full path of the limited znode, so they are outside a session's chroot.
 */
import { ancestorsOf, isAncestor, parseQuota, quotaPaths } from '@conclave/core/internal'
import type { Call, QuotaLimits, QuotaReading, ReadOptions } from '@conclave/core'
import { Chroot } from '@conclave/zookeeper'
import { checkQuota, quotaReading, refuseRelated, writeQuota } from '../session-quotas.ts'
import type { RemoteCalls } from './remote-calls.ts'
import { RemoteReads } from './remote-reads.ts'
import { RemoteWrites } from './remote-writes.ts'

const quotaRoot = '/zookeeper/quota'
const limitsName = 'zookeeper_limits'

export class RemoteQuotas {
  readonly #chroot: Chroot
  readonly #reads: RemoteReads
  readonly #writes: RemoteWrites

  constructor(calls: RemoteCalls, chroot: Chroot) {
    this.#chroot = chroot
    const all = new Chroot('/')
    this.#reads = new RemoteReads(calls, all)
    this.#writes = new RemoteWrites(calls, all)
  }

  async set(path: string, limits: QuotaLimits, call: Call | undefined): Promise<void> {
    const whole = this.#chroot.whole(path)
    const checked = checkQuota(whole, limits)
    refuseRelated(path, await this.#findRelated(whole, call))
    await writeQuota(this.#writes, whole, checked, call)
  }

  async get(path: string, options: ReadOptions | undefined): Promise<QuotaReading | undefined> {
    const { limits, stats } = quotaPaths(this.#chroot.whole(path))
    const [limitsFound, statsFound] = await Promise.all([
      this.#reads.find(limits, options),
      this.#reads.find(stats, options),
    ])
    if (limitsFound === undefined) return undefined
    const { count, bytes } = parseQuota(statsFound?.data ?? null)
    const used = { count: Math.max(0, count), bytes: Math.max(0, bytes) }
    return quotaReading(parseQuota(limitsFound.data), used)
  }

  /** Returns an ancestor or descendant of `path` that has a quota. */
  async #findRelated(path: string, call: Call | undefined): Promise<string | undefined> {
    const above = ancestorsOf(path).slice(1)
    const found = await Promise.all(
      above.map((one) => this.#reads.exists(quotaPaths(one).limits, call)),
    )
    const index = found.findIndex((stat) => stat !== undefined)
    if (index >= 0) return above[index]
    return this.#findBelow(path, path, call)
  }

  /** Searches depth-first from `path` for a descendant of `root` that has a quota. */
  async #findBelow(
    path: string,
    root: string,
    call: Call | undefined,
  ): Promise<string | undefined> {
    const at = quotaRoot + path
    if ((await this.#reads.exists(at, call)) === undefined) return undefined
    const names = await this.#reads.children(at, call)
    if (names.includes(limitsName) && isAncestor(root, path)) return path
    for (const name of names) {
      if (name.startsWith('zookeeper_')) continue
      const found = await this.#findBelow(`${path}/${name}`, root, call)
      if (found !== undefined) return found
    }
    return undefined
  }
}
