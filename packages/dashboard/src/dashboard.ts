/**
 * `dashboard`: an HTTP handler whose pages show a peer, its ensemble, locks and jobs. Pages are selected by the query
 * string alone, so the handler can be mounted at any path.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { queuePathOf } from '@conclave/recipes'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import {
  flagOption,
  refuseUnknownKeys,
  requireBag,
  machineClock,
  type Clock,
} from '@conclave/runtime'
import type { ConnectOptions, Peer, SharedPeer, Status } from 'conclave'
import {
  authOption,
  currentOutageOf,
  foreignChange,
  inspected,
  isShared,
  waitsForStorage,
  type InspectedPeer,
} from 'conclave/internal-host'
import { gateOption } from './access.ts'
import { ageNotice, oldMs } from './ages.ts'
import { change, changeProblem } from './changes.ts'
import {
  fromFetchRequest,
  fromNodeRequest,
  responseOf,
  send,
  type Answer,
  type PageRequest,
} from './exchange.ts'
import { findKeys } from './found-keys.ts'
import { contentSecurityPolicy, mainPart, wholePage } from './frame.ts'
import { jobPage, type JobQuery } from './job-page.ts'
import { lockPage } from './lock-page.ts'
import { mapPage } from './map-page.ts'
import { html, type Markup } from './markup.ts'
import { eventSection, listsAgeNotice, overviewPage, type OverviewFacts } from './overview-page.ts'
import { schedulePage, schedulesPage } from './schedules-page.ts'
import { lastCountsPage } from './queue-page.ts'
import { QueuePages } from './queue-pages.ts'
import { RecentEvents } from './recent-events.ts'
import { sampleEveryMs } from './throughput.ts'
import { TreeReader, type CountedOverview, type Proofs } from './tree-reader.ts'
import { capitalized } from './words.ts'
import { missingZnode, znodePage } from './znode-page.ts'

/** Options of `dashboard`. */
export interface DashboardOptions<Incoming = IncomingMessage | Request> {
  /**
   * Gets each request, as it was passed to the handler, and returns `true` to admit it. All others get 403. Default:
   * nobody is admitted, except in development (without `ensemble`, or with `NODE_ENV=development`) a browser on this
   * machine that shows no proxy, and does not come through `fetch`.
   */
  readonly authorize?:
    | ((request: Incoming) => boolean | undefined | PromiseLike<boolean | undefined>)
    | undefined
  /**
   * Allows everybody who can open the pages to create, change and delete znodes, to run and pause jobs, and to
   * operate queues. Default: false.
   */
  readonly writable?: boolean | undefined
  /**
   * Identities for znodes with an ACL, as for `join`. Everybody who can open the pages acts with them. Default: none,
   * and the pages say where they left something out.
   */
  readonly auth?: ConnectOptions['auth']
}

/** Handles the requests for the pages. Call it with the request and the response of Node, at any path. */
export interface Dashboard {
  (request: IncomingMessage, response: ServerResponse): void
  /** The same for frameworks with the `Request` and `Response` of the Fetch API. */
  readonly fetch: (request: Request) => Promise<Response>
}

/** Takes `app.peer` where its type includes `undefined`, as in Fastify. Throws `BAD_ARGUMENT` if there is no peer. */
export function dashboard<Incoming = IncomingMessage | Request>(
  peer: Peer | SharedPeer | undefined,
  options?: DashboardOptions<Incoming>,
): Dashboard
/**
 * Returns a handler with pages that show the peer and its ensemble: who leads, who has which lock, when jobs have run,
 * and the tree. Pass `authorize` to say who may see them.
 *
 * Create it right after the peer, so that it sees all elections. It needs no closing.
 */
// `Parameters` takes the last overload, and wrappers pass its peer on.
export function dashboard<Incoming = IncomingMessage | Request>(
  // oxlint-disable-next-line typescript/unified-signatures
  peer: Peer | SharedPeer,
  options?: DashboardOptions<Incoming>,
): Dashboard
export function dashboard(
  peer: Peer | SharedPeer | undefined,
  options: DashboardOptions = {},
): Dashboard {
  const bag = requireBag(options, 'the second argument of dashboard()')
  refuseUnknownKeys(bag, ['authorize', 'writable', 'auth'])
  const refusalOf = gateOption(bag['authorize'], peer)
  const isWritable = flagOption(bag['writable'], 'writable')
  const pages = new Pages(
    peer ?? inspected(peer),
    isWritable,
    authOption(bag['auth']),
    machineClock,
  )
  const answerTo = async (
    request: IncomingMessage | Request,
    read: PageRequest,
  ): Promise<Answer> => {
    const refusal = await refusalOf(request)
    return refusal === undefined ? pages.answer(read) : plain(403, refusal)
  }
  const handle = (request: IncomingMessage, response: ServerResponse): void => {
    answerTo(request, fromNodeRequest(request))
      .then((answer) => send(request, response, answer))
      // Earlier middleware has left the response in a state in which it cannot be sent.
      .catch(() => response.destroy())
  }
  return Object.assign(handle, {
    fetch: async (request: Request) =>
      responseOf(await answerTo(request, fromFetchRequest(request))),
  })
}

/** How long the first render waits for the tree. The page's script fetches a slower result afterwards. */
const firstScreenMs = 100
/** How long a page waits for the tree while the shared storage is in trouble. Its headline must not wait for a timeout. */
const outageWaitMs = 300
const untilStorageIsBack = 'until the shared storage is back'

/** What the overview shows of the tree. */
type Lists = Pick<OverviewFacts, 'overview' | 'readMs' | 'problem' | 'keys'>

function problemNotice(error: unknown): Markup {
  return html`<p class="notice bad">${capitalized(messageOf(error))}.</p>`
}

function plain(status: number, body: string): Answer {
  return { status, type: 'text/plain', body }
}

/** Returns the time whose state a reading shows. The tree stands still in an outage and without a leader, although a lock may be lost and a job may end. */
function stateMsOf(readMs: number, status: Status): number {
  const cutOffMs = status.ready ? undefined : status.pausedSinceMs
  return Math.min(readMs, currentOutageOf(status)?.sinceMs ?? Infinity, cutOffMs ?? Infinity)
}

class Pages {
  readonly #peer: Peer | SharedPeer
  readonly #isWritable: boolean
  readonly #clock: Clock
  readonly #tree: TreeReader
  readonly #events: RecentEvents
  readonly #queues: QueuePages
  #hosts: ReadonlyMap<string, number> = new Map()
  #isClosed = false
  #isSampling = false

  constructor(peer: Peer | SharedPeer, isWritable: boolean, proofs: Proofs, clock: Clock) {
    this.#peer = peer
    this.#isWritable = isWritable
    this.#clock = clock
    this.#tree = new TreeReader(
      peer,
      clock,
      (path, changes) => this.#events.follow(path, changes),
      proofs,
    )
    this.#events = new RecentEvents(peer, clock)
    this.#queues = new QueuePages(clock, this.#tree)
    // Read an overview now, which starts watching the app members. That fails if the peer closes before it is ready.
    peer
      .ready()
      .then(
        () => this.#tree.overview(),
        () => undefined,
      )
      .catch(() => undefined)
    // A timer of the clock would keep the process alive, which a peer of the test kit does not.
    // oxlint-disable-next-line no-restricted-globals
    const sampling = setInterval(() => void this.#sampleQueues(), sampleEveryMs).unref()
    void peer.closed.then(() => {
      this.#isClosed = true
      clearInterval(sampling)
    })
  }

  /** Lets the chart of a queue cover the time before somebody opens it. Never rejects: the next sample covers a missed one. */
  async #sampleQueues(): Promise<void> {
    if (this.#isSampling) return
    this.#isSampling = true
    await this.#tree.sampleQueues().catch(() => undefined)
    this.#isSampling = false
  }

  /** Handles one request. Never rejects. */
  async answer(pageRequest: PageRequest): Promise<Answer> {
    try {
      if (pageRequest.method === 'POST') return await this.#change(pageRequest)
      if (pageRequest.method !== 'GET' && pageRequest.method !== 'HEAD')
        return plain(405, 'Use GET or POST.')
      return await this.#page(pageRequest.query)
    } catch (error) {
      // A `CoordinationError` here means that a shared peer is unreachable.
      return plain(error instanceof CoordinationError ? 503 : 500, messageOf(error))
    }
  }

  async #status(): Promise<Status> {
    if (!isShared(this.#peer)) return this.#peer.status()
    const status = await inspected(this.#peer).inspect({ about: 'status' })
    this.#events.onStatus(status)
    return status
  }

  /** Fails fast if a peer of `share()` has no leader, because its sessions would block. */
  #assertReadable({ ready }: Status): void {
    if (!isShared(this.#peer) || ready) return
    throw new Error('this replica shows it only while it has a leader')
  }

  async #page(query: URLSearchParams): Promise<Answer> {
    const path = query.get('znode')
    // The page's script polls with `part=main`, and gets only the `<main>` element.
    const isPart = query.get('part') === 'main'
    const body = await this.#body(path, query, isPart)
    const main = mainPart(
      {
        status: await this.#status(),
        term: this.#events.term,
        isClosed: this.#isClosed,
        nowMs: this.#clock.wallMs(),
        place: path === null ? 'overview' : 'tree',
      },
      body,
    )
    return {
      status: 200,
      type: 'text/html',
      body: isPart ? main.text : wholePage(main),
      headers: { 'content-security-policy': contentSecurityPolicy },
    }
  }

  async #body(path: string | null, query: URLSearchParams, isPart: boolean): Promise<Markup> {
    const status = await this.#status()
    // A closed peer has no current data about peers or locks, so show only past events.
    if (this.#isClosed) return eventSection(this.#events.with(status))
    // A reading that waits for the shared storage must not be kept as if it were expensive.
    if (waitsForStorage(status)) this.#queues.expire()
    if (path === null && !['job', 'plans', 'queue', 'lock'].some((page) => query.has(page)))
      return this.#overview(status, query, isPart)
    // An outage shows the last overview, so that stays current while any page is open.
    if (status.ready && isPart && !waitsForStorage(status))
      this.#tree.overview().catch(() => undefined)
    const [queue, lock] = [query.get('queue'), query.get('lock')]
    if (path === null && queue !== null) return this.#queue(queue, query).catch(problemNotice)
    if (path === null && lock !== null) return this.#lock(status, lock, query)
    const reading = path === null ? this.#jobs(query) : this.#znode(path, query)
    const nowMs = this.#clock.wallMs()
    const stateMs = stateMsOf(nowMs, status)
    if (!waitsForStorage(status))
      return html`${nowMs - stateMs >= oldMs && ageNotice('The values below', stateMs, nowMs)}
      ${await reading}`
    const unread = html`<p class="empty">This page cannot be read ${untilStorageIsBack}.</p>`
    return (await Promise.race([reading, this.#after(outageWaitMs)])) ?? unread
  }

  /** Renders the page of a job, or one of stored schedules. */
  async #jobs(query: URLSearchParams): Promise<Markup> {
    const [job, schedules, key] = [query.get('job'), query.get('plans') ?? '', query.get('key')]
    try {
      if (job !== null) return await jobPage(await this.#tree.session(), this.#jobQuery(job, query))
      if (key !== null) {
        return await schedulePage(await this.#tree.session(), key, this.#jobQuery(schedules, query))
      }
      return await this.#schedules(schedules, query)
    } catch (error) {
      return problemNotice(error)
    }
  }

  async #queue(path: string, query: URLSearchParams): Promise<Markup> {
    const status = await this.#status()
    const isWaiting = waitsForStorage(status)
    if (status.ready && !isWaiting) return this.#queues.render(this.#jobQuery(path, query))
    await Promise.race([this.#tree.refreshInOutage(), this.#after(outageWaitMs)])
    const [queue, nowMs] = [this.#tree.queues.last(path), this.#clock.wallMs()]
    const reason = isWaiting ? untilStorageIsBack : 'until there is a leader'
    return lastCountsPage(queue, reason, { readMs: stateMsOf(queue?.readMs ?? 0, status), nowMs })
  }

  async #lock(status: Status, path: string, query: URLSearchParams): Promise<Markup> {
    const { overview, readMs, problem } = await (waitsForStorage(status)
      ? this.#lastLists(status)
      : this.#lists(status, '', true))
    if (overview === undefined) return problemNotice(`the locks cannot be read: ${problem ?? ''}`)
    const [lock, nowMs] = [overview.locks.find((one) => one.path === path), this.#clock.wallMs()]
    return html`${listsAgeNotice({ status, readMs, nowMs })} ${lockPage(path, lock, query, nowMs)}`
  }

  #jobQuery(path: string, query: URLSearchParams): JobQuery {
    return { path, query, isWritable: this.#isWritable, nowMs: this.#clock.wallMs() }
  }

  async #schedules(path: string, query: URLSearchParams): Promise<Markup> {
    const { schedules, readMs } = await this.#tree.overview()
    const found = schedules.find((one) => one.path === path)
    if (found === undefined) throw new Error(`there are no stored schedules at ${path}`)
    const nowMs = this.#clock.wallMs()
    const page = await schedulesPage(await this.#tree.session(), found, query, nowMs)
    return html`${nowMs - readMs >= oldMs && ageNotice('The counts below', readMs, nowMs)} ${page}`
  }

  /** Renders the overview. Unless `waits` is set, does not wait for a slow tree: the page's script polls for that. */
  async #overview(before: Status, query: URLSearchParams, waits: boolean): Promise<Markup> {
    const [lists] = await Promise.all([
      waitsForStorage(before)
        ? this.#lastLists(before)
        : this.#lists(before, query.get('find') ?? '', waits),
      Promise.race([this.#refreshHosts(), this.#after(firstScreenMs)]),
    ])
    const status = await this.#status()
    const events = this.#events.with(status)
    const [hosts, nowMs] = [this.#hosts, this.#clock.wallMs()]
    return overviewPage({ ...lists, status, hosts, events, nowMs, query })
  }

  /** Learns which peer each session uses. Never rejects: the page then shows the last answer. */
  async #refreshHosts(): Promise<void> {
    const asked = (this.#peer as Partial<InspectedPeer>).inspect?.({ about: 'sessions' })
    const sessions = await asked?.catch(() => undefined)
    if (sessions !== undefined) this.#hosts = new Map(sessions.map(({ id, host }) => [id, host]))
  }

  async #lists(status: Status, filter: string, waits: boolean): Promise<Lists> {
    // If the previous scan of the tree was slow, show its result first.
    const last = waits ? undefined : this.#tree.lastIfSlow(firstScreenMs)
    let overview: CountedOverview | undefined
    let problem: string | undefined
    let keys: Markup[] | undefined
    try {
      this.#assertReadable(status)
      overview = last ?? (await this.#newOverview(waits))
      if (overview !== undefined && filter !== '')
        keys = await findKeys(await this.#tree.session(), overview, filter, this.#clock.wallMs())
    } catch (error) {
      problem = messageOf(error)
    }
    const stateMs = overview && stateMsOf(overview.readMs, status)
    const isOld = last !== undefined || this.#clock.wallMs() - (stateMs ?? Infinity) >= oldMs
    return { overview, readMs: isOld ? stateMs : undefined, problem, keys }
  }

  async #lastLists(status: Status): Promise<Lists> {
    await Promise.race([this.#tree.refreshInOutage(), this.#after(outageWaitMs)])
    const { last } = this.#tree
    const problem = last === undefined ? 'reads wait for the shared storage too' : undefined
    return { overview: last, readMs: last && stateMsOf(last.readMs, status), problem }
  }

  #newOverview(waits: boolean): Promise<CountedOverview | undefined> {
    const reading = this.#tree.overview()
    return waits ? reading : Promise.race([reading, this.#after(firstScreenMs)])
  }

  #after(ms: number): Promise<undefined> {
    return new Promise((resolve) => this.#clock.after(ms, () => resolve(undefined)))
  }

  async #znode(path: string, query: URLSearchParams): Promise<Markup> {
    const given = query.get('as')
    const format = given === 'hex' || given === 'text' ? given : undefined
    try {
      const session = await this.#tree.session()
      const ofMap = await mapPage(session, path, query, this.#clock.wallMs())
      if (ofMap !== undefined) return ofMap
      const queue = await queuePathOf(session, path, { timeoutMs: 5_000 })
      if (queue !== undefined) return await this.#queue(queue, query)
      return await znodePage(session, {
        path,
        parameters: query,
        format,
        isWritable: this.#isWritable,
      })
    } catch (error) {
      return missingZnode(path, error)
    }
  }

  /**
   * Performs a change, after two CSRF checks. Another site cannot send our custom header unless CORS allows it. Some
   * applications allow all origins, so the request's origin is checked too.
   */
  async #change(pageRequest: PageRequest): Promise<Answer> {
    if (!this.#isWritable) {
      return plain(403, 'This dashboard only reads. Its option writable allows changes.')
    }
    if (pageRequest.header('conclave-dashboard') !== 'change') {
      return plain(403, 'This change does not come from the dashboard.')
    }
    const problem = foreignChange((name) => pageRequest.header(name))
    if (problem !== undefined) return plain(403, `This change is refused: ${problem}.`)
    try {
      // The page's script sends a small form in a header, because Fastify refuses form bodies by default.
      const small = pageRequest.header('conclave-form')
      const form = small === undefined ? await pageRequest.form() : new URLSearchParams(small)
      if (currentOutageOf(await this.#status()) !== undefined)
        return plain(503, `Nothing can be changed ${untilStorageIsBack}.`)
      const outcome = await change(this.#tree, this.#queues.changes, form)
      return { status: 200, type: 'application/json', body: JSON.stringify(outcome) }
    } catch (error) {
      return plain(409, changeProblem(error))
    }
  }
}
