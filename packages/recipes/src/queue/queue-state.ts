/**
 * What one app knows of one queue, for its writer and its worker: the settings, the usage and the leader's clock. It
 * creates the queue, and stores the options that the app has given.
 */
import { CoordinationError, type ReadResult, type Session } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { asNotice } from '../support/application-callbacks.ts'
import { findEach } from '../support/calls/find-each.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { ensureZnode, retry, type Dependencies } from '../support/writes/retry.ts'
import type { LastSample } from '../table/last-sample.ts'
import { LeaderClock } from '../table/leader-clock.ts'
import { QueueLayout } from './format/layout.ts'
import {
  defaultSettings,
  differenceOf,
  formatSettings,
  isSetUp,
  parseSettings,
  type Settings,
} from './format/settings.ts'
import { noUsage, parseUsage, type Usage } from './format/usage.ts'
import type { QueueLimits } from './types.ts'

/** A sample of the leader's clock from a slow write counts as no later than this after its lower bound. */
const maxSampleWidthMs = 50

/** What queues need of their app, or of an operator's session. */
export interface QueueHost {
  readonly sessions: Sessions
  readonly lastSample: LastSample
  readonly onError: (error: unknown, work: string) => void
}

/** The content of a znode, and which state of it that is. */
export interface Versioned<Value> {
  readonly value: Value
  readonly version: number
  readonly mzxid: number
}

export class QueueState {
  /** Such as `queue mails`. */
  readonly what: string
  readonly host: QueueHost
  readonly layout: QueueLayout
  readonly clock: LeaderClock
  settings: Versioned<Settings> = { value: defaultSettings, version: 0, mzxid: -1 }
  usage: Versioned<Usage> = { value: noUsage, version: 0, mzxid: -1 }
  /** Set while another process has replaced an option of this one. */
  disagreement: CoordinationError | undefined
  /** The options that this app has given, and those of them that it has stored. */
  #given: QueueLimits = {}
  #stored: QueueLimits = this.#given

  constructor(host: QueueHost, name: string, path: string) {
    const { clock, entropy } = host.sessions
    this.what = `queue ${name}`
    this.host = host
    this.layout = new QueueLayout(path)
    this.clock = new LeaderClock(this.layout.clock, { clock, entropy, lastSample: host.lastSample })
  }

  /** True if `load` must be awaited before the next add. */
  get hasUnstoredOptions(): boolean {
    return this.#stored !== this.#given
  }

  /** The leader's time, as well as it is known without a write. Only reads go by it. */
  get estimatedMs(): number {
    const { lastSample, sessions } = this.host
    const sample = lastSample.get()
    if (sample === undefined) return sessions.clock.now()
    return Math.floor(lastSample.localMs + Math.min(sample.highMs, sample.lowMs + maxSampleWidthMs))
  }

  /** Notes the options of a call of `app.queue`. Throws `BAD_OPTION` if an earlier call had other values. */
  give(options: QueueLimits): void {
    const difference = differenceOf(options, this.#given)
    if (difference !== undefined) {
      const { option, own, other } = difference
      const message = `option ${option} of ${this.what} is ${own}, but this app has already used the queue with ${other}: give the same value, or leave it out`
      throw new CoordinationError('BAD_OPTION', message)
    }
    if (Object.keys(options).some((option) => !(option in this.#given)))
      this.#given = { ...this.#given, ...options }
  }

  dependenciesIn(session: Session): Dependencies {
    const { clock, entropy } = this.host.sessions
    return { session, clock, entropy }
  }

  /** Reads the settings and the usage, and creates the queue if there is none. With `storesOptions`, it stores those that it has not yet. */
  async load(session: Session, storesOptions: boolean): Promise<void> {
    const given = storesOptions ? this.#given : this.#stored
    const fresh = Object.entries(given).filter(([option]) => !(option in this.#stored))
    await this.change(session, Object.fromEntries(fresh))
    this.#stored = given
  }

  /** Like `load`, and stores these settings. */
  async change(
    session: Session,
    changes: Partial<Settings>,
    signal = session.alive,
  ): Promise<void> {
    const { root, usage } = this.layout
    const dependencies = this.dependenciesIn(session)
    const change = async (): Promise<void> => {
      for (;;) {
        const [found, used] = await findEach(session, [root, usage], {
          read: 'linearizable',
          signal,
        })
        if (isSetUp(found)) {
          this.onRead(root, found)
          if (used !== undefined) this.onRead(usage, used)
          const { value, version } = this.settings
          const text = formatSettings({ ...value, ...changes })
          if (text === formatSettings(value)) return
          await session.set(root, text, { version, signal })
        } else await this.#create(dependencies, found, { ...defaultSettings, ...changes })
      }
    }
    await retry(dependencies, change, { onConflict: 'retry', signal })
  }

  /** Notes a state of the root or of `usage`, unless a later one is known. Ignores other znodes. */
  onRead(path: string, { data, stat: { version, mzxid, mtime } }: ReadResult): void {
    if (path === this.layout.usage && mzxid > this.usage.mzxid)
      this.usage = { value: parseUsage(data, mtime, path), version, mzxid }
    if (path !== this.layout.root || mzxid <= this.settings.mzxid) return
    this.settings = { value: parseSettings(data, path), version, mzxid }
    this.#compareOptions()
  }

  async #create(
    dependencies: Dependencies,
    emptyRoot: ReadResult | undefined,
    settings: Settings,
  ): Promise<void> {
    const { root, skeleton } = this.layout
    const txn = dependencies.session.txn()
    if (emptyRoot === undefined) {
      await ensureZnode(dependencies, parentOf(root))
      txn.create(root, formatSettings(settings))
    } else txn.set(root, formatSettings(settings), emptyRoot.stat.version)
    // Somebody has deleted the queue while this app was using it, and a writer has made its receipt again.
    const names = emptyRoot === undefined ? [] : await dependencies.session.children(root)
    const present = new Set(names.map((name) => `${root}/${name}`))
    for (const path of skeleton) if (!present.has(path)) txn.create(path)
    await txn.commit()
  }

  #compareOptions(): void {
    const difference = differenceOf(this.#stored, this.settings.value)
    const previous = this.disagreement?.message
    this.disagreement = undefined
    if (difference === undefined) return
    const { option, own, other } = difference
    const message = `option ${option} of ${this.what} is ${own} in this process, but another process has since stored ${other}, which now holds for all: give all processes the same value, unless a deploy is changing it`
    this.disagreement = asNotice(new CoordinationError('BAD_OPTION', message))
    if (message !== previous) this.host.onError(this.disagreement, this.what)
  }
}
