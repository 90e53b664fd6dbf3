/**
 * Reads the tree for the dashboard. All viewers share one read-only session, which works even without a quorum, and one
 * cached overview. That expires by age, because time changes a queue without a write. A peer from `share()` offers no
 * read-only sessions, so it gets a normal one.
 */
import type { Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { findQueues, Group, overview, type MemberChange, type Overview } from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import type { ConnectOptions, Peer, SharedPeer } from 'conclave'
import { attachTails, hostOf, isShared } from 'conclave/internal-host'
import { QueueSurveys, type SurveyedQueue } from './queue-surveys.ts'

const keep = { fromMs: 1_000, upToMs: 30_000 }
const timeoutMs = 5_000
const refreshDelayMs = 500
/** The number of groups whose members are followed. */
const maxFollowed = 20
/** The number of queues whose throughput is sampled while nobody looks. */
const maxSampled = 100

/** Receives the changes of a group. Resolves or rejects when they end. */
export type FollowGroup = (path: string, changes: AsyncIterable<MemberChange>) => Promise<void>

/** The credentials with which the dashboard's sessions authenticate. */
export type Proofs = NonNullable<ConnectOptions['auth']>

/** An overview with the counts of its queues, those in trouble first. */
export interface CountedOverview extends Overview {
  readonly queues: readonly SurveyedQueue[]
  /** Why they could not be counted. That must not hide the locks and jobs. */
  readonly queueProblem?: string
  /** When the reading began, in ms since 1970. */
  readonly readMs: number
}

export class TreeReader {
  readonly queues: QueueSurveys
  readonly #peer: Peer | SharedPeer
  readonly #clock: Clock
  #session: Promise<Session> | undefined
  #reading: Promise<CountedOverview> | undefined
  #last: CountedOverview | undefined
  #isReading = false
  /** True if the reading in flight has waited for the shared storage, so that its duration says nothing about the tree. */
  #isDelayed = false
  /** When the last reading ended, and how long the last two took. */
  #readEndedMs = -Infinity
  #durationsMs: readonly number[] = []
  readonly #followed = new Set<string>()
  readonly #follow: FollowGroup
  readonly #proofs: Proofs

  /** Calls `follow` for each group that an overview finds. */
  constructor(peer: Peer | SharedPeer, clock: Clock, follow: FollowGroup, proofs: Proofs = []) {
    this.#proofs = proofs
    this.#follow = follow
    this.#peer = peer
    this.#clock = clock
    this.queues = new QueueSurveys(clock, () => this.session())
  }

  /** Returns the shared session. Do not close it. */
  async session(): Promise<Session> {
    const opening = (this.#session ??= this.open({ readOnly: true, timeoutMs }))
    const forget = (): void => {
      if (this.#session === opening) this.#session = undefined
    }
    const session = await opening.catch((error: unknown) => {
      forget()
      throw error
    })
    if (!session.alive.aborted) return session
    forget()
    return this.session()
  }

  /** Opens a session with the identities of the dashboard. */
  async open({
    readOnly,
    ...call
  }: {
    readonly readOnly: boolean
    readonly timeoutMs: number
  }): Promise<Session> {
    const peer = this.#peer
    const session = await (isShared(peer)
      ? peer.session(call)
      : peer.session({ readOnly, ...call }))
    attachTails(session, hostOf(peer)?.database)
    try {
      for (const { scheme, proof } of this.#proofs) await session.authenticate(scheme, proof, call)
      return session
    } catch (error) {
      session.close().catch(() => undefined)
      throw error
    }
  }

  /**
   * Returns the overview of locks, jobs and other recipes, cached for a second. A large tree is cached for longer, so
   * that reading takes at most a tenth of the time: a read of 500 ms is cached for 4.5 s. The limit is 30 s.
   */
  overview(): Promise<CountedOverview> {
    if (this.#reading !== undefined && (this.#isReading || this.#isFresh())) return this.#reading
    this.#isReading = true
    this.#isDelayed = false
    const beganMs = this.#clock.nowMs()
    const reading = this.#read().finally(() => {
      this.#isReading = false
      this.#readEndedMs = this.#clock.nowMs()
      if (!this.#isDelayed)
        this.#durationsMs = [...this.#durationsMs.slice(-1), this.#readEndedMs - beganMs]
    })
    reading.then(
      (overview) => (this.#last = overview),
      // The next request tries again.
      () => (this.#reading = undefined),
    )
    this.#reading = reading
    return reading
  }

  /**
   * Returns the stale overview if the last read took at least `quickMs`, and schedules a refresh. Returns `undefined`
   * if reads are faster, or if the cache is fresh or empty.
   */
  lastIfSlow(quickMs: number): CountedOverview | undefined {
    if (this.#tookMs < quickMs || (!this.#isReading && this.#isFresh())) return undefined
    // Defer the refresh, so that it does not delay this response. The page's script usually triggers it sooner.
    this.#clock.after(refreshDelayMs, () => void this.overview().catch(() => undefined))
    return this.#last
  }

  get last(): CountedOverview | undefined {
    return this.#last
  }

  /** Tries to refresh `last` while reads may get no answer. Never rejects. */
  async refreshInOutage(): Promise<void> {
    const reading = this.overview()
    this.#isDelayed = true
    await reading.catch(() => undefined)
  }

  /** Samples the throughput of the queues of the last overview, and of those that its groups have created since. */
  async sampleQueues(): Promise<void> {
    const { queues = [], groups = [] } = this.#last ?? {}
    const paths = new Set(queues.map(({ path }) => path))
    for (const group of groups.slice(0, maxFollowed))
      for (const { path } of await findQueues(await this.session(), group.path, { timeoutMs }))
        paths.add(path)
    for (const path of paths.values().take(maxSampled)) await this.queues.sample(path)
  }

  /** What a reading costs. One that was slow by itself has waited, as for an election. */
  get #tookMs(): number {
    return this.#durationsMs.length === 0 ? 0 : Math.min(...this.#durationsMs)
  }

  #isFresh(): boolean {
    const ageMs = this.#clock.nowMs() - this.#readEndedMs
    return ageMs < Math.min(Math.max(keep.fromMs, 9 * this.#tookMs), keep.upToMs)
  }

  async #read(): Promise<CountedOverview> {
    const session = await this.session()
    const readMs = this.#clock.wallMs()
    const found = { ...(await overview(session, { timeoutMs })), readMs }
    for (const { path, folder } of found.groups) this.#followGroup(session, path, folder)
    const paths = found.queues.map(({ path }) => path)
    return this.queues.all(paths).then(
      (queues) => ({ ...found, queues }),
      (error: unknown) => ({ ...found, queues: [], queueProblem: messageOf(error) }),
    )
  }

  #followGroup(session: Session, path: string, folder: string): void {
    if (this.#followed.has(folder) || this.#followed.size >= maxFollowed) return
    this.#followed.add(folder)
    // When the session ends, the next overview finds the group again.
    const forget = (): boolean => this.#followed.delete(folder)
    this.#follow(path, new Group(session, folder).changes()).then(forget, forget)
  }
}
