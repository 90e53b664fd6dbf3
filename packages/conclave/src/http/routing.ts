/**
 * `httpHandler`: a `(req, res)` handler that serves a peer's admin routes in any framework. This file does the routing
 * and the access checks; routes.ts implements the routes.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { App } from '@conclave/recipes'
import { badOption, flagOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { inspected, readingsOf } from '../peer/monitoring/inspection.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { SharedPeer } from '../peer/api/shared-peer.ts'
import { runsInDevelopment } from '../peer/host.ts'
import { requireApp } from '../options/require-app.ts'
import { recoveryPath } from '../peer/ports/socket-files.ts'
import type { Recover } from '../peer/opening/store-replacement.ts'
import {
  basePathOption,
  errorAnswer,
  json,
  pathOf,
  routePath,
  send,
  text,
  type Answer,
  type RouteRequest,
} from './exchange.ts'
import { foreignChange } from './foreign-change.ts'
import { isFromThisMachine } from './local-request.ts'
import { prometheusText, prometheusType } from '../metrics/prometheus-text.ts'
import {
  answerSharer,
  changeMembers,
  handOver,
  listCommands,
  live,
  ready,
  recoverRunning,
  runCommand,
  sendBackup,
  showSessions,
  showStatus,
} from './routes.ts'
import { sessionRoutes } from './session-routes.ts'

/** Options of `httpHandler`. */
export interface HttpHandlerOptions {
  /**
   * The path before the routes, for example `/conclave`. Needed if the framework leaves it in `req.url`, as
   * Fastify and Koa do. Default: none.
   */
  readonly basePath?: string | undefined
  /**
   * Allows the routes that change something, and backups, which contain the passwords of sessions. Otherwise
   * they answer 403. Default: false.
   */
  readonly writable?: boolean | undefined
  /**
   * The routes that it answers, such as `['/livez']`, or `'all'` for a port that only operators reach: the admin routes
   * show the names of locks, and the addresses of replicas. `/commands` includes each command. Default: `/livez`,
   * `/readyz` and `/metrics`; with `writable`, all.
   */
  readonly routes?: readonly string[] | 'all' | undefined
}

/** Handles a request. Frameworks like Express pass `next`, which is called if the path is none of our routes. */
export type HttpHandler = (req: IncomingMessage, res: ServerResponse, next?: () => void) => void

interface Route {
  readonly method: 'GET' | 'POST'
  /** True if only a writable handler has the route. */
  readonly isPrivileged?: boolean
  /** What a probe tells visitors in place of the reason of a failure, which names addresses and the storage. */
  readonly publicFailure?: string
  /** Returns `undefined` if it has sent the answer itself. */
  answer(asked: RouteRequest): Promise<Answer | undefined> | Answer
}

const routes: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/livez', { method: 'GET', publicFailure: 'not live', answer: live }],
  ['/readyz', { method: 'GET', publicFailure: 'not ready', answer: ready }],
  ['/metrics', { method: 'GET', answer: showMetrics }],
  ['/commands', { method: 'GET', answer: listCommands }],
  ['/v1/status', { method: 'GET', answer: showStatus }],
  ['/v1/sessions', { method: 'GET', answer: showSessions }],
  ['/v1/backup', { method: 'GET', isPrivileged: true, answer: sendBackup }],
  ['/v1/handover', { method: 'POST', isPrivileged: true, answer: handOver }],
  ['/v1/members', { method: 'POST', isPrivileged: true, answer: changeMembers }],
  ['/v1/inquiry', { method: 'POST', isPrivileged: true, answer: answerSharer }],
])

/**
 * Returns the handler for the socket file `admin.address`, which only the user of the peer's process can reach. The
 * handler is writable. `recover` is only set for a peer with discovery.
 */
export function adminHandler(peer: Peer, recover: Recover | undefined): HttpHandler {
  const handler = httpHandler(peer, { writable: true })
  return (request, response) => {
    const isRecovery = request.url === recoveryPath && request.method === 'POST'
    if (!isRecovery || recover === undefined) return handler(request, response)
    void recoverRunning(request, recover)
      .catch(errorAnswer)
      .then((answer) => send(request, response, answer))
  }
}

/** Takes `app.peer` where its type includes `undefined`, as in Fastify. Throws `BAD_ARGUMENT` if there is no peer. */
export function httpHandler(
  peer: Peer | SharedPeer | undefined,
  options?: HttpHandlerOptions,
): HttpHandler
/**
 * Returns a handler with the probes and metrics of a peer. Mount it in any framework, or pass it to
 * `http.createServer()`. It has no login, so let only operators reach a handler with more `routes`.
 */
// `Parameters` takes the last overload, and wrappers pass its peer on.
// oxlint-disable-next-line typescript/unified-signatures
export function httpHandler(peer: Peer | SharedPeer, options?: HttpHandlerOptions): HttpHandler
export function httpHandler(
  peer: Peer | SharedPeer | undefined,
  options: HttpHandlerOptions = {},
): HttpHandler {
  return handlerOf('httpHandler()', peer, options, (wanted) => peerResponder(peer, wanted))
}

/**
 * Like {@link httpHandler}, for an app that may be a client. If the app has no peer, `/livez`, `/readyz` and `/metrics`
 * report its session.
 */
export function appHandler(app: App, options: HttpHandlerOptions = {}): HttpHandler {
  requireApp(app, 'appHandler()')
  const peer = app.peer as Peer | SharedPeer | undefined
  return handlerOf('appHandler()', peer, options, (wanted) =>
    peer === undefined ? sessionResponder(app, wanted) : peerResponder(peer, wanted),
  )
}

function handlerOf(
  caller: string,
  peer: Peer | SharedPeer | undefined,
  options: HttpHandlerOptions,
  responderOf: (wanted: readonly string[]) => Responder,
): HttpHandler {
  const bag = requireBag(options, `the second argument of ${caller}`)
  refuseUnknownKeys(bag, ['basePath', 'writable', 'routes'])
  const basePath = basePathOption(bag['basePath'])
  const isWritable = flagOption(bag['writable'], 'writable')
  const { served, answerTo } = responderOf(routesOption(bag['routes'], isWritable))
  return (request, response, next) => {
    const path = pathOf(request.url)
    const name = routePath(path, basePath)
    const route = routeAt(name, served)
    if (route === undefined) {
      if (next !== undefined) return next()
      return send(request, response, text(404, 'there is no such route'))
    }
    const refusal = refusalOf(route, request, isWritable)
    if (refusal !== undefined) return send(request, response, refusal)
    const asked = { isWritable, request, response, path }
    const tellsReason = (): boolean =>
      isWritable || (runsInDevelopment(peer) && isFromThisMachine(request))
    answerTo(name, route, asked)
      .catch(errorAnswer)
      .then((answer) => answer && send(request, response, shownPartOf(answer, route, tellsReason)))
      // Earlier middleware has left the response in a state in which it cannot be sent.
      .catch(() => response.destroy())
  }
}

/** Probes are often on a public port, so only a developer and the callers of a writable handler learn why one fails. */
function shownPartOf(answer: Answer, { publicFailure }: Route, tellsReason: () => boolean): Answer {
  if (publicFailure === undefined || answer.status === 200 || tellsReason()) return answer
  const remedy = "for the reason, read this process's log, or run `conclave status` on its machine"
  return text(answer.status, `${publicFailure}: ${remedy}`)
}

function routesOption(given: unknown, isWritable: boolean): readonly string[] {
  const all = [...routes.keys()]
  if (given === undefined) return isWritable ? all : ['/livez', '/readyz', '/metrics']
  if (given === 'all') return all
  if (Array.isArray(given) && given.every((one: string) => routes.has(one)))
    return [...(given as string[])]
  throw badOption('routes', given, `expected 'all', or a list with some of ${all.join(', ')}`)
}

function routeAt(path: string, served: readonly string[]): Route | undefined {
  const [, command] = /^\/commands\/([^/]+)$/.exec(path) ?? []
  if (!served.includes(command === undefined ? path : '/commands')) return undefined
  if (command === undefined) return routes.get(path)
  return { method: 'GET', answer: (asked) => runCommand(asked, command) }
}

interface Responder {
  readonly served: readonly string[]
  /** Runs the route, and turns a synchronous throw into a rejection. */
  readonly answerTo: (
    name: string,
    route: Route,
    asked: Omit<RouteRequest, 'peer'>,
  ) => Promise<Answer | undefined>
}

function sessionResponder(app: App, wanted: readonly string[]): Responder {
  const own = sessionRoutes(app)
  return {
    served: wanted.filter((name) => own.has(name)),
    answerTo: async (name) => own.get(name)?.(),
  }
}

function peerResponder(
  source: Peer | SharedPeer | undefined,
  wanted: readonly string[],
): Responder {
  const peer = inspected(source)
  return { served: wanted, answerTo: async (_, route, asked) => route.answer({ ...asked, peer }) }
}

/** Returns an error response if the request is not allowed, or `undefined`. */
function refusalOf(
  { method, isPrivileged }: Route,
  request: IncomingMessage,
  isWritable: boolean,
): Answer | undefined {
  const allowed = method === 'GET' ? ['GET', 'HEAD'] : ['POST']
  if (!allowed.includes(request.method ?? '')) {
    const allow = allowed.join(', ')
    return { ...text(405, `use ${allow}`), headers: { allow } }
  }
  if (isPrivileged === true && !isWritable) {
    const message =
      'only tools of operators may do this: the option writable of the handler is not set'
    return json({ error: { message } }, 403)
  }
  if (method === 'GET') return undefined
  // CSRF protection: another site can post a form, but can send JSON only if the application's CORS policy allows it.
  if (!/^application\/json\b/i.test(request.headers['content-type'] ?? '')) {
    return json({ error: { message: 'send the content-type application/json' } }, 415)
  }
  const problem = foreignChange((name) => [request.headers[name]].flat()[0])
  if (problem === undefined) return undefined
  return json({ error: { message: `this request is refused: ${problem}` } }, 403)
}

async function showMetrics({ peer }: RouteRequest): Promise<Answer> {
  return { status: 200, type: prometheusType, body: prometheusText(await readingsOf(peer)) }
}
