/**
 * The public `join`. It extends the `join` of the recipes, which only takes a function that opens sessions, with peer
 * options and server addresses as sources, and with credentials, TLS, a default ACL and `closeOnSignals`.
 */
import type { AclLine, Call, Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import {
  Deadline,
  join as joinSource,
  joinKeys,
  openerOf,
  orAborted,
  systemClock,
  type App,
  type AppOptions,
  type OpeningOptions,
  type OwnedPeer,
  type SessionSource,
} from '@conclave/recipes'
import {
  badOption,
  badSecretOption,
  checkCall,
  checkOptions,
  onAbort,
  machineClock,
  warnInTest,
} from '@conclave/runtime'
import { outboxDatabaseOf } from '../archive/postgres/outbox/outbox-database.ts'
import { tailTableOf } from '../archive/postgres/tail/tail-table.ts'
import {
  isClient,
  loadService,
  type ClientOptions,
  type ServiceOptions,
} from '../client/client-options.ts'
import type { Service } from '../client/service.ts'
import { SourceRoute } from '../client/source-route.ts'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { SharedPeer } from '../peer/api/shared-peer.ts'
import { hostOf, type Host } from '../peer/host.ts'
import { refuseAborted } from '../platform/cancellation.ts'
import { defaultAclOf, withDefaultAcl } from '../session/default-acl.ts'
import { connect } from '../session/remote/connect.ts'
import {
  authOption,
  resolveConnect,
  resolveFound,
  type ConnectOptions,
} from '../session/remote/connect-options.ts'
import {
  closeOnSignalsOption,
  closingOnSignals,
  type CloseOnSignalsOptions,
  type SignalHost,
} from '../stopping/close-on-signals.ts'
import { closeAtExit } from '../stopping/process-exit.ts'
import { relayOf } from './direct-channels.ts'
import { refuseAppOptions, refuseBareEnsemble } from './misplaced-arguments.ts'
import { hostedDirOf, isPeerOptions, sharePeer } from './owned-peer.ts'
import { withDefaults } from './service-defaults.ts'

/** Options of `join`. `signal` and `timeoutMs` limit the wait for the first session. */
export interface JoinOptions extends AppOptions {
  /**
   * The ACL of every znode that the app creates, including missing parents of its path. Znodes that exist keep theirs.
   * It must grant all permissions to every process of the service. Default: every session may do everything.
   */
  readonly acl?: readonly AclLine[] | undefined
  /** Identities of each session, as for `connect`. They work with every source, also with a peer. Default: none. */
  readonly auth?: ConnectOptions['auth']
  /** The SASL user, as for `connect`. Only with an address, or `replica: false`. Default: no SASL. */
  readonly sasl?: ConnectOptions['sasl']
  /** Connects with TLS, as for `connect`. Only if the source is an address. Default: no TLS. */
  readonly tls?: ConnectOptions['tls']
  /**
   * What SIGTERM and SIGINT do. `false` leaves signals alone. With `true`, the process exits with 0 instead of ending by the
   * signal. An object sets a drain or limits. Default: unless the source is a peer or a function, the app lets its running
   * work finish and starts no more. If nobody else listens for the signal, it then closes, and the signal ends the process.
   */
  readonly closeOnSignals?: boolean | CloseOnSignalsOptions | undefined
}

/** The options of a service or of a client, a peer, the address of servers, or a function that opens a session. */
export type JoinSource =
  | ServiceOptions
  | ClientOptions
  | (Omit<OpenOptions, 'dir'> & Pick<ServiceOptions, 'dir'>)
  | SessionSource
  | string

type Opener = (options: OpeningOptions) => Promise<Session>
type Origin = NonNullable<Parameters<typeof joinSource>[3]>
type Access = Pick<JoinOptions, 'auth' | 'sasl' | 'tls'>

const appKeys = [...joinKeys, 'acl', 'auth', 'sasl', 'tls', 'closeOnSignals']

/** How long a shutdown waits for a peer that is still opening, so that the peer can leave its ensemble cleanly. */
const openingMs = 5_000

/** This overload only matches a source of type `any`, for which the type of `app.peer` is unknown. */
export function join(
  source: string & { readonly isAny: true },
  path: string,
  options?: JoinOptions,
): Promise<App>
/**
 * With `replica: false`, joins the processes that coordinate at `path` through their replicas, and opens no peer. Waits
 * while no replica runs. Rejects with `AUTH_FAILED` if they refuse the secret or the certificate.
 */
export function join(
  source: ClientOptions,
  path: string,
  options?: JoinOptions,
): Promise<App<SharedPeer | undefined>>
/**
 * Opens a peer as `share()` does, and joins the processes that coordinate at `path`, such as `/billing`. The app owns
 * that peer: `app.peer` has it, and `app.close()` closes both. If this rejects, nothing stays open.
 */
export function join(
  source: ServiceOptions | (Omit<OpenOptions, 'dir'> & Pick<ServiceOptions, 'dir'>),
  path: string,
  options?: JoinOptions,
): Promise<App<SharedPeer>>
/**
 * Joins the processes that coordinate at `path`, such as `/billing`. Opens a session, and another one whenever it ends.
 *
 * `source` is a peer, the address of servers as for `connect`, or a function that returns a session. Rejects if the
 * first session cannot be opened.
 */
// The order of the overloads decides which one `any` gets.
// oxlint-disable-next-line typescript/unified-signatures
export function join(source: JoinSource, path: string, options?: JoinOptions): Promise<App>
export function join(source: JoinSource, path: string, options: JoinOptions = {}): Promise<App> {
  return joinBy(source, path, options)
}

/** Like `join`, for a framework. It stops waiting for the start of its own peer when `due` resolves. */
export async function joinBy(
  first: JoinSource,
  path: string,
  options: JoinOptions,
  due?: Promise<void>,
  host?: SignalHost,
): Promise<App> {
  checkOptions(options, appKeys, 'join()')
  refuseBareEnsemble(first)
  if (isPeerOptions(first)) refuseAppOptions(first, appKeys)
  const source = isPeerOptions(first) ? withDefaults(first) : first
  const { closeOnSignals, clock } = options
  const given = closeOnSignalsOption(closeOnSignals)
  // Whoever has opened the peer or the sessions must close them, and so decides what a signal does.
  const ownsSource = isPeerOptions(source) || typeof source === 'string'
  const startUntil = async (stopping?: AbortSignal): Promise<App> => {
    const app = await start(source, path, options, due, stopping)
    if (ownsSource) closeAtExit(app, hostedDirOf(app.peer as SharedPeer | undefined))
    return app
  }
  if (given === false || (given === undefined && !ownsSource)) return startUntil()
  const ownsPeer = isPeerOptions(source) && !isClient(source)
  if (typeof source === 'object' && !isPeerOptions(source)) {
    const advice =
      'the process would end with this peer still open; pass join() the options of share() in place of the peer'
    throw badOption('closeOnSignals', closeOnSignals, advice)
  }
  return closingOnSignals(startUntil, { given, host, clock, ownsPeer })
}

/** Opens a peer if `source` is peer options, and joins. Aborting `stopping` cancels the start cleanly. */
async function start(
  source: OpenOptions | ReplicaOptions | SessionSource | string,
  path: string,
  options: JoinOptions,
  due: Promise<void> | undefined,
  stopping?: AbortSignal,
): Promise<App> {
  checkCall(options)
  const { timeoutMs, onWait } = options
  const signal = anyOf(options.signal, stopping)
  if (!isPeerOptions(source)) return joinWith(source, path, options, { signal, timeoutMs })
  validatePath(path)
  if (isClient(source)) {
    // These limit only the wait for the first session.
    const call = { signal: anyOf(source.signal, signal), timeoutMs: timeoutMs ?? source.timeoutMs }
    const service = await loadService({ ...source, signal: undefined, timeoutMs: undefined })
    return joinThrough(connectingTo(service, options), path, options, call, {
      peer: undefined,
      source: service.identity,
      client: service.route,
      findRelay: () => relayOf(service, path),
      ...tablesOf(service, path),
    })
  }
  const begunMs = machineClock.nowMs()
  const openingTimeout = new AbortController()
  let cancel: (() => void) | undefined
  const forget =
    stopping &&
    onAbort(stopping, () => (cancel = machineClock.after(openingMs, () => openingTimeout.abort())))
  const peerOptions = {
    ...source,
    // A client of a standalone peer shares it like any other process.
    ...('replica' in source && { replica: true }),
    onWait: source.onWait ?? onWait,
    timeoutMs: source.timeoutMs ?? timeoutMs,
    signal: anyOf(source.signal, options.signal, openingTimeout.signal),
  }
  const { peer, owned } = await sharePeer(peerOptions, due).finally(() => {
    forget?.()
    cancel?.()
  })
  try {
    refuseAborted({ signal }, 'join()')
    const leftMs = timeoutMs && Math.max(1, Math.round(begunMs + timeoutMs - machineClock.nowMs()))
    return await joinWith(peer, path, options, { signal, timeoutMs: leftMs }, owned)
  } catch (error) {
    await peer.close()
    throw error
  }
}

/** Joins through a session source or a server address. `call` limits the wait for the first session. */
function joinWith(
  source: SessionSource | string,
  path: string,
  options: JoinOptions,
  call: Call,
  owned?: OwnedPeer,
): Promise<App> {
  const { auth, sasl, tls, clock } = options
  const access = { auth, sasl, tls }
  const open = typeof source === 'string' ? connecting(source, access) : opening(source, access)
  const peer = typeof source === 'object' ? source : undefined
  const host = hostOf(peer)
  if (clock === undefined && host?.hostKind === 'simulated') {
    warnInTest(
      'CONCLAVE_REAL_CLOCK',
      `the app at ${path} has joined a peer of conclave/testing with the real clock, so advance() does not reach its jobs and timeouts; pass { clock: group.clock } to join()`,
    )
  }
  const reached = typeof source === 'string' ? source : host
  const client = typeof source === 'function' ? new SourceRoute() : undefined
  const openOnRoute: Opener = client ? async (given) => client.follow(await open(given)) : open
  return joinThrough(openOnRoute, path, options, call, {
    ...(client && { client }),
    peer,
    owned,
    source: host?.identity ?? source,
    findRelay: () => (reached === undefined ? undefined : relayOf(reached, path)),
    ...tablesOf(host, path),
  })
}

function tablesOf(
  { database }: Pick<Host, 'database'> = {},
  path: string,
): Pick<Origin, 'database' | 'tailTable'> {
  return database
    ? { database: outboxDatabaseOf(database, path), tailTable: tailTableOf(database) }
    : {}
}

function joinThrough(
  open: Opener,
  path: string,
  options: JoinOptions,
  call: Call,
  origin: Origin,
): Promise<App> {
  const { acl } = options
  // Copy by name: a rest pattern would drop inherited options, such as the getters of a class.
  const others: AppOptions = {
    ...Object.fromEntries(joinKeys.map((key) => [key, options[key as keyof AppOptions]])),
    ...call,
  }
  // Apps with a clock of their own are the replicas of a test, not a reloaded program.
  const known = others.clock === undefined ? origin : { ...origin, source: undefined }
  const lines = acl === undefined ? undefined : defaultAclOf(acl)
  const openForApp: Opener = async (given) => {
    const session = await withCommonVersion(await open(given), given)
    return lines === undefined ? session : withDefaultAcl(session, lines)
  }
  return joinSource(openForApp, path, others, known)
}

/** The app's first write must already know which values all members can read. */
function withCommonVersion(session: Session, call: Call): Session | Promise<Session> {
  const learning = session.learnCommonVersion?.()
  if (learning === undefined) return session
  return prepared(session, call, (limits) =>
    new Deadline(limits, systemClock, 'join()').during((signal) => orAborted(learning, signal)),
  )
}

function anyOf(...signals: readonly (AbortSignal | undefined)[]): AbortSignal | undefined {
  const given = signals.filter((one) => one !== undefined)
  return given.length > 1 ? AbortSignal.any(given) : given[0]
}

/** Returns a function that opens a session on these servers. */
function connecting(servers: string, access: Access): Opener {
  // Validate early: with `waitForSession: false`, no caller would see the error later.
  if (Object.values(access).some((one) => one !== undefined)) resolveConnect(servers, access)
  return async (options) => {
    const session = await connect(servers, { ...options, ...access })
    // Send a request, because only its reply reveals that the server requires credentials.
    return access.sasl === undefined
      ? prepared(session, options, (call) => session.sync(call))
      : session
  }
}

/** Returns a function that opens a session on the replicas of a service. */
function connectingTo(service: Service, { auth, sasl, tls }: Access): Opener {
  resolveFound({ auth, sasl, tls })
  return (options) => service.connect({ ...options, auth, sasl })
}

/** Returns a function that opens a session from a peer or a callback, and authenticates it. */
function opening(source: SessionSource, access: Access): Opener {
  const open = openerOf(source)
  for (const key of ['sasl', 'tls'] as const) {
    if (access[key] === undefined) continue
    const advice =
      'it needs the address of servers as the source; a session of a peer gets its identity from the option auth'
    throw badSecretOption(key, access[key], advice)
  }
  const proofs = authOption(access.auth)
  if (proofs.length === 0) return open
  return async (options) => {
    const session = await open(options)
    return prepared(session, options, async (call) => {
      for (const { scheme, proof } of proofs) await session.authenticate(scheme, proof, call)
    })
  }
}

/**
 * Runs a setup step on a new session, and closes the session if the step fails. An expired session is returned anyway,
 * because the app replaces it.
 */
async function prepared(
  session: Session,
  { signal, timeoutMs }: Call,
  step: (call: Call) => Promise<unknown>,
): Promise<Session> {
  try {
    await step({ signal, timeoutMs })
    return session
  } catch (error) {
    if (session.state === 'expired') return session
    session.close().catch(() => undefined)
    throw error
  }
}
