/**
 * Work sharing for stored schedules. Each process (*member*) publishes a *posting*, an ephemeral znode below
 * `offers`, with the due schedules that it offers to other members. It also watches their postings.
 *
 * An offer is only a hint: the taker must still claim the run with a version check. So stale or lost offers are
 * harmless.
 */
import { TextDecoder } from 'node:util'
import { childPath } from '@conclave/core/internal'
import { startTimer } from '../../support/clock.ts'
import { ignoring } from '../../support/error-codes.ts'
import { retry, type Dependencies } from '../../support/writes/retry.ts'
import { ZnodeView } from '../../support/ownership/znode-view.ts'
import { schedulesPath } from './schedule-znodes.ts'

/** The pause after a successful write (`intervalMs`), and after a failed one (`refusedMs`). */
const intervalMs = 100
const refusedMs = 5_000

/** What a member publishes. */
export interface Posting {
  /** The id of its `ScheduleWorker`. */
  readonly worker: string
  /** True if some of its own schedules are due, but held back by its concurrency limit. */
  readonly hasBacklog: boolean
  /** True while its circuit breaker is open. It takes no offers then. */
  readonly isFailing: boolean
  /** True if it has had no free slot for a while. Only set while another member is failing. */
  readonly isStalled?: boolean
  /** True if due offers of other members wait for one of its slots. Set under the same conditions. */
  readonly hasOfferBacklog?: boolean
  /** Paths of schedules, stored relative to `plans/`. The revision changes with the schedule and its record. */
  readonly offers: readonly (readonly [path: string, revision: number])[]
}

/** Receives the changes of the board. */
export interface BoardListener {
  /** An offer of another member is new, changed or withdrawn. */
  onOffer(path: string): void
  /** A posting has changed, or the board is writable again. */
  onChange(): void
}

export class OfferBoard {
  /** False during a write and the pause after it. */
  isWritable = true
  readonly #dependencies: Dependencies
  readonly #worker: string
  readonly #listener: BoardListener
  readonly #path: string
  readonly #prefix: string
  readonly #view: ZnodeView
  /** The postings of the other members, by the path of their znode. */
  readonly #postings = new Map<string, Posting>()
  /** Their offers, by the same path. */
  readonly #offers = new Map<string, ReadonlyMap<string, number>>()
  /** The last published text; `undefined` before the first write, and after a failed one. */
  #published: string | undefined
  #writing: Promise<void> | undefined
  #cancelPause: (() => void) | undefined

  /** `root` is the path of one `schedules` name, such as `/shop/schedules/report`. `worker` is this process's id. */
  constructor(dependencies: Dependencies, root: string, worker: string, listener: BoardListener) {
    const folder = childPath(root, 'offers')
    this.#dependencies = dependencies
    this.#worker = worker
    this.#listener = listener
    // Include the session id: the posting of this worker's previous session can still exist.
    this.#path = childPath(folder, `${worker}.${dependencies.session.id}`)
    this.#prefix = `${schedulesPath(root)}/`
    this.#view = new ZnodeView(dependencies.session, folder, 'children')
  }

  /**
   * The other members that accept offers. Empty if this member cannot publish, for example over a quota, so that it
   * runs its schedules itself.
   */
  get takers(): readonly Posting[] {
    if (this.#published === undefined) return []
    return [...this.#postings.values()].filter(({ isFailing }) => !isFailing)
  }

  /** True if the circuit breaker of another member is open. */
  get hasFailingMember(): boolean {
    return [...this.#postings.values()].some(({ isFailing }) => isFailing)
  }

  /** True if no other member reads this member's posting. */
  get isAlone(): boolean {
    return this.#postings.size === 0
  }

  /** Returns true if another member offers the schedule. */
  has(path: string): boolean {
    for (const offers of this.#offers.values()) if (offers.has(path)) return true
    return false
  }

  /** Follows the board until the signal aborts. Rejects if the session ends. */
  async follow(signal: AbortSignal): Promise<void> {
    await this.#view.follow(signal, (changed) => {
      const all = (): string[] => [...this.#postings.keys(), ...this.#view.znodes.keys()]
      for (const path of changed === undefined ? all() : [changed]) this.#onPosting(path)
      this.#listener.onChange()
    })
  }

  /** Writes this member's posting in the background, unless it is unchanged. */
  publish(posting: Omit<Posting, 'worker'>): void {
    const offers = posting.offers.map(([path, at]) => [path.slice(this.#prefix.length), at])
    const text = JSON.stringify({ worker: this.#worker, ...posting, offers })
    if (text === this.#published && this.#view.znodes.has(this.#path)) return
    this.isWritable = false
    this.#writing = this.#write(text)
  }

  /** Deletes this member's posting. The session can outlast the member. */
  async leave(): Promise<void> {
    const { session } = this.#dependencies
    await this.#writing
    this.#cancelPause?.()
    await retry(this.#dependencies, () => session.delete(this.#path)).catch(ignoring('NO_NODE'))
  }

  async #write(text: string): Promise<void> {
    const { session, clock } = this.#dependencies
    const write = async (): Promise<void> => {
      if (await session.exists(this.#path)) await session.set(this.#path, text)
      else await session.create(this.#path, text, { mode: 'ephemeral', parents: true })
    }
    try {
      await retry(this.#dependencies, write, { onConflict: 'retry' })
      this.#published = text
    } catch {
      this.#published = undefined
    }
    const pauseMs = this.#published === undefined ? refusedMs : intervalMs
    this.#cancelPause = startTimer(clock, pauseMs, () => {
      this.isWritable = true
      this.#listener.onChange()
    })
  }

  /** Reloads one posting, and notifies the listener of each offer that was added, changed or withdrawn. */
  #onPosting(znode: string): void {
    const before = this.#offers.get(znode) ?? new Map<string, number>()
    const read = parsePosting(this.#view.znodes.get(znode)?.data)
    const posting = read?.worker === this.#worker ? undefined : read
    const offers = new Map(posting?.offers.map(([path, at]) => [this.#prefix + path, at]))
    if (posting === undefined) {
      this.#postings.delete(znode)
      this.#offers.delete(znode)
    } else {
      this.#postings.set(znode, posting)
      this.#offers.set(znode, offers)
    }
    for (const path of new Set([...before.keys(), ...offers.keys()])) {
      if (before.get(path) !== offers.get(path)) this.#listener.onOffer(path)
    }
  }
}

/** Parses a posting. Returns `undefined` for any other data. */
function parsePosting(data: Uint8Array | undefined): Posting | undefined {
  try {
    const posting = JSON.parse(new TextDecoder().decode(data)) as Posting
    return posting.offers.every(([path]) => typeof path === 'string') ? posting : undefined
  } catch {
    return undefined
  }
}
