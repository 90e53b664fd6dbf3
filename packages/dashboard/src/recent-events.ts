/**
 * Records the dashboard's recent events: elections, processes that joined or left, lost sessions, and outages of the shared storage. Recording starts
 * when the dashboard is created, and continues even if no page is open.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { MemberChange } from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import type { LostSession, Peer, SharedPeer, Status, StorageOutage } from 'conclave'
import { electionChannel, inspected, isShared, outagesOf } from 'conclave/internal-host'
import type { LeaderTerm } from './sentence.ts'
import { capitalized, duration } from './words.ts'

/** Something that has happened. */
export interface RecentEvent {
  readonly type: 'election' | 'process' | 'storage'
  readonly atMs: number
  readonly tone: 'good' | 'bad'
  readonly text: string
  /** Why it happened, if the peer knows. */
  readonly cause?: string
}

type RoleMessage = Pick<Status, 'id' | 'role' | 'phase' | 'leader' | 'epoch' | 'reason'>

/** The limit for each event type, so that many process events do not displace the elections. */
const maxEvents = 20
/** If a leader appears within this time after the last one was lost, its observed start time counts as exact. */
const electionMs = 10_000
/**
 * Time between two polls of a peer that several processes share. It must be polled, because its election events reach
 * only the process that runs it.
 */
const pollMs = 2_000
/** How many process names are remembered, to label lost sessions. */
const maxNames = 10_000

export class RecentEvents {
  readonly #clock: Clock
  /** The names of processes by their sessions, the latest last. */
  readonly #names = new Map<string, string>()
  #events: readonly RecentEvent[] = []
  #term: LeaderTerm | undefined
  #leaderLostMs = -Infinity
  #hasSeenStatus = false

  constructor(peer: Peer | SharedPeer, clock: Clock) {
    this.#clock = clock
    if (isShared(peer)) {
      void this.#pollPeer(peer)
      return
    }
    this.onStatus(peer.status())
    const listener = (message: unknown): void => {
      if ((message as RoleMessage).id === peer.id) this.#onRole(message as RoleMessage)
    }
    subscribe(electionChannel.name, listener)
    void peer.closed.then(() => unsubscribe(electionChannel.name, listener))
  }

  /** Notes who leads. The leader of the first status was elected at an unknown time. */
  onStatus(status: Status): void {
    const { ready, leader, epoch } = status
    if (this.#hasSeenStatus) this.#onRole(status)
    else if (ready && leader !== undefined) {
      this.#term = { leader, epoch, sinceMs: this.#clock.wallMs(), isExact: false }
    }
    this.#hasSeenStatus = true
  }

  /** Returns the recorded events merged with those that the status lists, newest first. */
  with(status: Status): readonly RecentEvent[] {
    const lost = status.lostSessions.map((one) => lossOf(one, this.#names.get(one.id)))
    const ofStorage = outagesOf(status).flatMap(eventsOfOutage)
    return [...lost, ...ofStorage, ...this.#events].sort((a, b) => b.atMs - a.atMs)
  }

  /** The current leader's term, or `undefined` without a leader. */
  get term(): LeaderTerm | undefined {
    return this.#term
  }

  /** Records the joins and leaves of a group until `changes` ends. */
  async follow(path: string, changes: AsyncIterable<MemberChange>): Promise<void> {
    const beganMs = this.#clock.wallMs()
    for await (const { type, member } of changes) {
      if (member.name !== undefined) this.#rememberName(member.session, member.name)
      // The stream starts with a `joined` for each existing member. Skip those.
      if (type === 'changed' || (type === 'joined' && member.joinedMs < beganMs)) continue
      const tone = type === 'joined' ? 'good' : 'bad'
      const text = `${member.name ?? member.id} has ${type} ${path}`
      this.#add({ type: 'process', atMs: this.#clock.wallMs(), tone, text })
    }
  }

  /** Polls the status until the peer is closed. */
  async #pollPeer(peer: SharedPeer): Promise<void> {
    let cancel: (() => void) | undefined
    let isClosed = false
    const poll = async (): Promise<void> => {
      // Ignore failures here, because page requests report them.
      const status = await inspected(peer)
        .inspect({ about: 'status' })
        .catch(() => undefined)
      if (status !== undefined) this.onStatus(status)
      if (!isClosed) cancel = this.#clock.after(pollMs, () => void poll())
    }
    void poll()
    await peer.closed
    isClosed = true
    cancel?.()
  }

  #onRole({ role, phase, leader, epoch, reason }: RoleMessage): void {
    const nowMs = this.#clock.wallMs()
    if (phase === 'broadcast' && leader !== undefined && leader !== 0) {
      if (this.#term?.epoch === epoch) return
      const isExact = role === 'leader' || nowMs - this.#leaderLostMs < electionMs
      this.#term = { leader, epoch, sinceMs: nowMs, isExact }
      this.#add({
        type: 'election',
        atMs: nowMs,
        tone: 'good',
        text: `Peer ${leader} leads, epoch ${epoch}`,
      })
    } else if (this.#term !== undefined) {
      const text = `Peer ${this.#term.leader} no longer leads`
      this.#term = undefined
      this.#leaderLostMs = nowMs
      this.#add({ type: 'election', atMs: nowMs, tone: 'bad', text, cause: causeIn(reason) })
    }
  }

  #rememberName(session: string, name: string): void {
    this.#names.delete(session)
    this.#names.set(session, name)
    const [oldest] = this.#names.keys()
    if (this.#names.size > maxNames && oldest !== undefined) this.#names.delete(oldest)
  }

  #add(event: RecentEvent): void {
    const { type } = event
    let count = 0
    this.#events = [event, ...this.#events].filter(
      (one) => one.type !== type || (count += 1) <= maxEvents,
    )
  }
}

function eventsOfOutage({ sinceMs, untilMs, cause }: StorageOutage): RecentEvent[] {
  const type = 'storage'
  const start = { type, atMs: sinceMs, tone: 'bad', text: 'The shared storage has failed' } as const
  // While it lasts, the top of the page has the cause.
  if (untilMs === undefined) return [start]
  const text = `The shared storage is back, after ${duration(untilMs - sinceMs)}`
  return [
    { type, atMs: untilMs, tone: 'good', text },
    { ...start, cause: capitalized(cause) },
  ]
}

function lossOf(
  { id, host, timeoutMs, atMs, cause }: LostSession,
  name: string | undefined,
): RecentEvent {
  const causes = {
    expired: `Nothing was heard of its process for ${duration(timeoutMs)}.`,
    restarted: 'Its process was killed, and started again.',
    restored: 'It was open when the backup was taken that is restored here.',
  }
  return {
    type: 'process',
    atMs,
    tone: 'bad',
    text: name === undefined ? `Session ${id} was lost` : `${name} lost its session`,
    cause: `${causes[cause]} It used peer ${host}.`,
  }
}

/** Returns the cause of an election, which is in brackets after its details; otherwise the whole reason. */
function causeIn(reason: string): string {
  return capitalized(/\((.+)\)$/.exec(reason)?.[1] ?? reason)
}
