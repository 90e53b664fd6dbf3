/** An ensemble under test: its members, the network between them, the time that they share, and faults. */
import { CoordinationError, type Session } from '@conclave/core'
import type { MemberAddress } from '@conclave/core/internal'
import { MemoryNetwork } from '@conclave/net'
import type { Clock } from '@conclave/recipes'
import { Random, type HistoryEntry } from '@conclave/sim'
import { MemoryObjectStore } from '@conclave/storage'
import { warnInTest } from '@conclave/runtime'
import type { Peer } from 'conclave'
import { ApplicationSession, zoneOption, type PeerOptions } from 'conclave/internal-engine'
import { checkHistory, type CheckOptions } from './check-history.ts'
import { memoryHost, type EnsembleSettings } from './ensemble-options.ts'
import { IdleWatch } from './idle-watch.ts'
import { RecordedSession } from './recorded-session.ts'
import { Recorder } from './recorder.ts'
import { TestMember, type Inside, type MemberDependencies } from './test-member.ts'
import { quietMs, VirtualTime } from './virtual-time.ts'

/** The duration of each step in the delivery of a message. */
const messageUs = { from: 50, upTo: 250 }
/** Time between two checks of the condition in `until`. */
const pollMs = 5
const defaultWithinMs = 60_000
const timeoutNote =
  'The time of this test is virtual, and does not wait for real timers or I/O; ensemble({ realTime: true }) does'

/**
 * An ensemble in this process, in virtual time. Create it with `ensemble()`.
 *
 * Its methods throw or reject with `BAD_ARGUMENT` if a test uses them wrongly, such as `crash` of a peer that
 * does not run.
 */
export class TestEnsemble implements AsyncDisposable {
  /** The seed that the ensemble was created with. */
  readonly seed: number
  /**
   * The virtual clock, to pass to recipes as their option `clock`. Time passes while something waits in its `sleep`.
   */
  readonly clock: Clock
  /** @internal The bucket of the options `bucket` and `backup`. */
  readonly bucket: MemoryObjectStore = new MemoryObjectStore()
  readonly #time: VirtualTime
  readonly #idle = new IdleWatch()
  readonly #network: MemoryNetwork
  readonly #recorder: Recorder
  readonly #dependencies: MemberDependencies
  /** The options of a new replica; `undefined` without discovery. */
  readonly #replica: PeerOptions | undefined
  #members: readonly TestMember[]
  /** The highest address in the simulated network (a member's `place`) that was given out. */
  #lastPlace: number
  #closing: Promise<void> | undefined
  #hasWarned = false

  /** @internal Call `ensemble()`, which also starts it. */
  constructor({ seed, peers, startMs, isRealTime }: EnsembleSettings) {
    this.seed = seed
    const idleMs = (): number => this.#idle.idleMs(this.#members, time)
    const time = new VirtualTime((calls) => this.#warn(calls), { startMs, isRealTime, idleMs })
    const random = new Random(seed, 'delay-data')
    this.#time = time
    this.clock = {
      now: () => time.wallMs,
      sleep: (ms, signal) => time.sleep(ms, signal),
      neverJumps: true,
      ...(isRealTime ? {} : { timeoutNote }),
    }
    this.#network = new MemoryNetwork((task) => {
      time.after(random.integer(messageUs.from, messageUs.upTo) / 1_000, task)
    })
    this.#recorder = new Recorder(time)
    const discover = async (): Promise<readonly MemberAddress[]> =>
      this.#members
        .filter((member) => member.isRunning || member.isStarting)
        .map(({ place }) => ({ host: memoryHost, port: place }))
    const dependencies = {
      seed,
      time,
      network: this.#network,
      recorder: this.#recorder,
      discover,
      bucket: peers.some(({ archive }) => archive !== null) ? this.bucket : undefined,
    }
    this.#dependencies = dependencies
    this.#replica = peers.find(({ discovery }) => discovery !== null)
    this.#members = peers.map((options, index) => new TestMember(index + 1, options, dependencies))
    this.#lastPlace = peers.length
  }

  /**
   * Starts every peer that does not run, with the data on its disk, and waits until they are ready. `ensemble()` does
   * this first; call it again after a crash of all peers.
   */
  async start(): Promise<void> {
    this.#refuseClosed('start()')
    const stopped = this.#members.filter((member) => !member.isRunning && !member.isStarting)
    await Promise.all(stopped.map((member) => member.start()))
    await Promise.all(stopped.map((member) => member.ready()))
  }

  /**
   * Starts one more replica with an empty disk, and returns its peer when it is ready. Needs the option `bucket` or `discovery`. To
   * scale down, `close()` a peer.
   */
  async add(options: { readonly zone?: string | undefined } = {}): Promise<Peer> {
    const replica = this.#replicaOptions('add()')
    const discovery = replica.discovery && { ...replica.discovery, zone: zoneOption(options) }
    this.#lastPlace += 1
    const member = new TestMember(this.#lastPlace, { ...replica, discovery }, this.#dependencies)
    this.#members = [...this.#members, member]
    await this.#time.whileAwaited('add()', member.start())
    return member.ready()
  }

  /**
   * Replaces a replica as a deploy does: closes its peer unless that has crashed, deletes its disk, and does the same as `add`.
   * The vote of a crashed one moves after `replaceAfterMs` of virtual time.
   */
  async replace(id: number): Promise<Peer> {
    this.#replicaOptions('replace()')
    const member = this.#stoppedOrRunning(id)
    const zone = member.inside.options.discovery?.zone
    if (member.isRunning) await member.peer.close()
    this.#members = this.#members.filter((one) => one !== member)
    return this.add({ zone })
  }

  /**
   * Replaces all replicas at once, as `Recreate` does: closes the peers that run, deletes all disks, and starts as many
   * new replicas. With shared storage they restore the data; `crash` the peers first to test the loss of all machines.
   */
  async replaceAll(): Promise<readonly Peer[]> {
    this.#replicaOptions('replaceAll()')
    const former = this.#members
    await Promise.all(former.filter(({ isRunning }) => isRunning).map(({ peer }) => peer.close()))
    this.#members = []
    this.#onFault()
    return Promise.all(
      former.map(({ inside }) => this.add({ zone: inside.options.discovery?.zone })),
    )
  }

  /** The virtual time since the ensemble was created, in ms. */
  get nowMs(): number {
    return this.#time.nowMs
  }

  /** All peers, in the order of their ids. A peer that was crashed or closed stays in the list, until it is replaced. */
  get peers(): readonly Peer[] {
    const started = this.#members.filter((member) => member.hasStarted)
    return started.map((member) => member.peer).sort((a, b) => a.id - b.id)
  }

  /** Returns the peer with this id. After `restart`, it is a new object. */
  peer(id: number): Peer {
    return this.#member(id).peer
  }

  /** @internal Exposes a peer's internals. From then on, the clock no longer skips idle periods. */
  inside(id: number): Inside {
    this.#idle.disable()
    return this.#member(id).inside
  }

  /**
   * The leader; `undefined` if there is none. If several peers believe that they lead, the one with the
   * highest epoch.
   */
  get leader(): Peer | undefined {
    return this.#leading?.peer
  }

  /** Lets virtual time pass, in ms from 0. Everything that is due in this time happens. */
  async advance(ms: number): Promise<void> {
    if (typeof ms !== 'number' || !(ms >= 0 && ms <= Number.MAX_SAFE_INTEGER / 1_000)) {
      throw misuse(
        `advance(${String(ms)}): time does not go back; expected a number of ms from 0 on`,
      )
    }
    this.#refuseClosed('advance()')
    await this.#time.sleep(ms)
  }

  /**
   * Lets virtual time pass until `condition` returns a truthy value, and returns that value. Rejects with
   * `TIMEOUT` after `withinMs` of virtual time. Default: 60,000.
   */
  async until<T>(
    condition: () => T,
    { withinMs = defaultWithinMs }: { readonly withinMs?: number | undefined } = {},
  ): Promise<Exclude<T, false | null | undefined | 0 | ''>> {
    this.#refuseClosed('until()')
    const time = this.#time
    const beganMs = time.nowMs
    const over = new AbortController()
    // This sleep keeps virtual time from jumping past the timeout.
    if (withinMs > quietMs) time.sleep(withinMs, over.signal).catch(() => undefined)
    try {
      for (;;) {
        const value = condition()
        if (Boolean(value)) return value as Exclude<T, false | null | undefined | 0 | ''>
        if (time.nowMs >= beganMs + withinMs) {
          throw new CoordinationError(
            'TIMEOUT',
            `until() waited ${withinMs} ms for ${String(condition)}`,
          )
        }
        // The condition may depend on the time itself, so let the clock skip idle periods only after a long wait.
        await time.sleep(pollMs, undefined, time.nowMs > beganMs + quietMs)
      }
    } finally {
      over.abort()
    }
  }

  /**
   * Splits the network: messages between different groups are held back. Each group is a list of peer ids;
   * peers in no list form one more group. Replaces an earlier partition.
   */
  partition(...groups: readonly (readonly number[])[]): void {
    this.#refuseClosed('partition()')
    const groupOf = new Map<number, number>()
    for (const [index, group] of groups.entries()) {
      for (const id of group) {
        const member = this.#member(id)
        if (groupOf.has(member.place)) {
          throw misuse(`partition(): peer ${id} is in two groups; put it into one`)
        }
        groupOf.set(member.place, index)
      }
    }
    this.#forPairs((a, b) => {
      if (groupOf.get(a) === groupOf.get(b)) this.#network.heal(a, b)
      else this.#network.silence(a, b)
    })
    this.#onFault()
  }

  /** Ends the partition. Messages that were held back arrive, if their link still exists. */
  heal(): void {
    this.#refuseClosed('heal()')
    this.#forPairs((a, b) => this.#network.heal(a, b))
    this.#onFault()
  }

  /**
   * Stops a peer at once, as a power failure does. Data that was not synced to disk is lost. The peer's
   * sessions become `closed` for their callers; the ensemble keeps them until the peer is restarted, or until they
   * expire.
   */
  crash(id: number): void {
    this.#running(id, 'crash').crash()
    this.#onFault()
  }

  /** Starts a crashed or closed peer again, with the data on its disk. Returns the new peer. */
  async restart(id: number): Promise<Peer> {
    this.#refuseClosed('restart()')
    const member = this.#stoppedOrRunning(id)
    if (member.isRunning || member.isStarting) {
      throw misuse(`restart(${id}): peer ${id} is running; crash(${id}) or close() it first`)
    }
    return this.#time.whileAwaited(`restart(${id})`, member.start())
  }

  /** Blocks a peer, as a blocked event loop does. Its disk and its links keep working. */
  pause(id: number): void {
    const member = this.#running(id, 'pause')
    if (member.isPaused) throw misuse(`pause(${id}): peer ${id} is paused already`)
    member.pause()
    this.#onFault()
  }

  /** Ends a pause. The peer now does everything that was due during the pause. */
  resume(id: number): void {
    const member = this.#running(id, 'resume')
    if (!member.isPaused) throw misuse(`resume(${id}): peer ${id} is not paused`)
    member.resume()
    this.#onFault()
  }

  /**
   * Lets one session expire: it becomes `suspended`, and `expired` after its timeout. Resolves when every
   * peer that follows the leader has ended the session. Rejects with `TIMEOUT` if there is no leader.
   */
  async expireSession(session: Session): Promise<void> {
    this.#refuseClosed('expireSession()')
    const recorded = session instanceof ApplicationSession ? session.backend : undefined
    if (!(recorded instanceof RecordedSession) || !recorded.isIn(this.#recorder)) {
      throw misuse(
        'expireSession(): the session is not from this ensemble; open it on one of its peers',
      )
    }
    if (session.readOnly)
      throw misuse('expireSession(): a read-only session never expires; close it')
    const member = this.#member(recorded.host.id)
    const { sessionId, timeoutMs } = recorded.local
    if (member.peer === recorded.host && member.isRunning) member.abandon(sessionId)
    this.#idle.disturb(this.#time)
    const isOver = (): boolean =>
      this.#leading !== undefined &&
      this.#members.every((one) => !one.isReady || one.isPaused || !one.knows(sessionId))
    try {
      await this.until(isOver, { withinMs: timeoutMs + defaultWithinMs })
    } catch (error) {
      if (!(error instanceof CoordinationError) || error.code !== 'TIMEOUT') throw error
      const why =
        'there is no leader, or it cannot reach a quorum; use heal(), resume() or restart()'
      throw new CoordinationError('TIMEOUT', `session ${session.id} has not expired: ${why}`)
    }
  }

  /** All calls of the ensemble's sessions so far, with their results, and all events of their watches. */
  get history(): readonly HistoryEntry[] {
    return this.#recorder.entries
  }

  /** Checks `history` with `checkHistory`. The error names the seed. */
  checkHistory(options?: CheckOptions): void {
    try {
      checkHistory(this.history, options)
    } catch (error) {
      const { message } = error as Error
      throw new Error(`ensemble of seed ${this.seed}: ${message}`, { cause: error })
    }
  }

  /**
   * Ends the ensemble. Unanswered calls reject with `PEER_CLOSED`; watches end without an error. Calling it
   * again has no effect.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const over = closedError('a call')
    this.#time.end(over)
    const running = this.#members.filter((member) => member.isRunning)
    await Promise.all(running.map((member) => member.close(over)))
  }

  #onFault(): void {
    this.#idle.disturb(this.#time)
    this.#time.flow()
  }

  get #leading(): TestMember | undefined {
    let leading: TestMember | undefined
    for (const member of this.#members) {
      const epoch = member.leadsIn
      if (epoch !== undefined && epoch > (leading?.leadsIn ?? 0)) leading = member
    }
    return leading
  }

  /** Returns the member with this id. A recovery gives out ids again, so a member that serves goes first. */
  #member(id: number): TestMember {
    const named = this.#members.filter((one) => one.id === id)
    const member =
      named.findLast((one) => one.isReady) ?? named.findLast((one) => one.isRunning) ?? named.at(-1)
    if (member !== undefined) return member
    const ids = this.#members.map((one) => one.id).join(', ')
    throw misuse(`there is no peer ${String(id)}; this ensemble has ${ids}`)
  }

  /** Like `#member`, but a member that has stopped goes first. */
  #stoppedOrRunning(id: number): TestMember {
    const isStopped = (one: TestMember): boolean => !one.isRunning && !one.isStarting
    return this.#members.findLast((one) => one.id === id && isStopped(one)) ?? this.#member(id)
  }

  #running(id: number, verb: string): TestMember {
    this.#refuseClosed(`${verb}()`)
    const member = this.#member(id)
    if (member.isRunning) return member
    throw misuse(`${verb}(${id}): peer ${id} does not run; restart(${id}) starts it`)
  }

  #replicaOptions(call: string): PeerOptions {
    this.#refuseClosed(call)
    if (this.#replica !== undefined) return this.#replica
    throw misuse(
      `${call}: the peers of this ensemble are listed; create it with bucket: true or discovery: true`,
    )
  }

  #refuseClosed(call: string): void {
    if (this.#closing !== undefined) throw closedError(call)
  }

  #forPairs(act: (a: number, b: number) => void): void {
    for (const { place: a } of this.#members) {
      for (const { place: b } of this.#members) if (a < b) act(a, b)
    }
  }

  /** Warns once if a test seems to wait forever. */
  #warn(calls: readonly string[]): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    warnInTest(
      'CONCLAVE_TEST_IDLE',
      `nothing has happened for ${quietMs / 1_000} s of virtual time, and time stands still. ` +
        `These calls wait for an answer: ${calls.join('; ')}. ` +
        `heal(), restart() or resume() what keeps it from them, or pass a timeoutMs`,
    )
  }
}

function misuse(message: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', message)
}

function closedError(call: string): CoordinationError {
  return new CoordinationError(
    'PEER_CLOSED',
    `${call} failed: the test ensemble is closed; create another one`,
  )
}
