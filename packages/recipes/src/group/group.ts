/** `Group`: membership with ephemeral znodes. Each member registers itself, and can watch others join and leave. */
import { isDeepStrictEqual } from 'node:util'
import type { Call, ReadOptions, Session } from '@conclave/core'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { splitCall } from '../support/option-checks.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { Feed } from '../support/feed.ts'
import { inSession, sessionsOf, type Sessions } from '../support/calls/sessions.ts'
import { ZnodeView } from '../support/ownership/znode-view.ts'
import { Discovery, discoveryKeys, type DiscoveryOptions } from './discovery.ts'
import { membersIn, type Member, type MemberDetails } from './member.ts'
import { Membership } from './membership.ts'

/** Options of a group. */
export interface GroupOptions {
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** A member that has joined, left, or updated its details. */
export interface MemberChange {
  /** What has happened. */
  readonly type: 'joined' | 'changed' | 'left'
  /** The member; if it has left, as it was last. */
  readonly member: Member
}

interface FollowedMembers {
  readonly present: readonly Member[]
  readonly follow: (signal: AbortSignal, onChange: () => void) => Promise<void>
}

/** The members below one znode. */
export class Group {
  readonly #sessions: Sessions
  readonly #path: string
  readonly #clock: Clock
  readonly #entropy: Entropy

  /** The group ends with the session. `path` need not exist. */
  constructor(session: Session, path: string, options?: GroupOptions)
  /** @internal An `App` passes its session provider. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options?: GroupOptions)
  constructor(session: Session | Sessions, path: string, options: GroupOptions = {}) {
    checkOptions(options, ['clock', 'entropy'], 'a group')
    const { clock = systemClock, entropy = systemEntropy } = options
    this.#sessions = sessionsOf(session, clock, entropy)
    this.#path = path
    this.#clock = clock
    this.#entropy = entropy
  }

  /** Joins the group. The member stays until it leaves, or until the session ends. */
  join(details: MemberDetails = {}): Promise<Membership> {
    return this.#inSession('join()', undefined, async (session) => {
      const dependencies = { session, clock: this.#clock, entropy: this.#entropy }
      const membership = new Membership({ ...dependencies, folder: this.#path })
      await membership.begin(details)
      return membership
    })
  }

  /** Returns the members, the oldest first. */
  members(options: ReadOptions = {}): Promise<readonly Member[]> {
    return this.#inSession('members()', options, async (session, signal) => {
      const view = new ZnodeView(session, this.#path, 'children')
      await view.read({ read: options.read, signal })
      return membersIn(this.#path, view.znodes)
    })
  }

  /**
   * Returns the changes of the group. Begins with a `joined` for each member that is present. A member that comes and
   * goes while the loop is busy may be left out. The loop rejects if the session ends, and ends when the signal aborts.
   */
  changes(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<MemberChange> {
    checkCallOptions(options, ['signal'])
    const members = this.#followed()
    const delivered = new Map<string, Member>()
    let undelivered: MemberChange[] = []
    const take = (): { readonly item: MemberChange } | undefined => {
      if (undelivered.length === 0) undelivered = difference(delivered, members.present)
      const change = undelivered.shift()
      if (change?.type === 'left') delivered.delete(change.member.id)
      else if (change !== undefined) delivered.set(change.member.id, change.member)
      return change && { item: change }
    }
    return new Feed({ take, follow: members.follow }, options.signal)
  }

  /** Finds members to send requests to. Resolves once the members are known. */
  async discover(options: DiscoveryOptions & Call = {}): Promise<Discovery> {
    const { call, own } = splitCall(options, discoveryKeys)
    const members = this.#followed()
    const discovery = new Discovery(() => members.present, own, {
      clock: this.#clock,
      entropy: this.#entropy,
    })
    const begun = discovery.begin(members.follow)
    await new Deadline(call, this.#clock, 'discover()')
      .during((signal) => orAborted(begun, signal))
      .catch((error: unknown) => {
        discovery.close()
        throw error
      })
    return discovery
  }

  #inSession<T>(
    name: string,
    call: Call | undefined,
    task: (session: Session, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#sessions.during(name, call, (signal) =>
      inSession(this.#sessions, signal, (session) => task(session, signal)),
    )
  }

  /** Returns a member list that stays current while `follow` runs, across sessions. */
  #followed(): FollowedMembers {
    const path = this.#path
    let view: ZnodeView | undefined
    return {
      get present() {
        return view === undefined ? [] : membersIn(path, view.znodes)
      },
      follow: async (signal, onChange) => {
        await inSession(this.#sessions, signal, async (session) => {
          const next = new ZnodeView(session, path, 'children')
          await next.follow(signal, () => {
            // Keep the previous session's view until the new one has loaded.
            view = next
            onChange()
          })
        })
      },
    }
  }
}

/** Returns what has changed since `delivered`: first who has left, then the others, the oldest first. */
function difference(
  delivered: ReadonlyMap<string, Member>,
  members: readonly Member[],
): MemberChange[] {
  const present = new Set(members.map(({ id }) => id))
  const changes: MemberChange[] = []
  for (const member of delivered.values()) {
    if (!present.has(member.id)) changes.push({ type: 'left', member })
  }
  for (const member of members) {
    const known = delivered.get(member.id)
    if (known === undefined) changes.push({ type: 'joined', member })
    else if (!isDeepStrictEqual(known, member)) {
      changes.push({ type: 'changed', member })
    }
  }
  return changes
}
