/**
 * Request parsing and response helpers for the admin HTTP routes. A framework may have left its mount prefix in the
 * path, and may have parsed the body already.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { CoordinationError, messageOf, type ErrorCode } from '@conclave/core/internal'
import { badOption } from '@conclave/runtime'
import type { MonitoredPeer } from '../peer/monitoring/inspection.ts'

export interface RouteRequest {
  readonly peer: MonitoredPeer
  readonly isWritable: boolean
  readonly request: IncomingMessage
  /** For a route that sends its answer itself. */
  readonly response: ServerResponse
  /** The path in the URL, without the query. */
  readonly path: string
}

/** Checks the option `basePath`. Returns it without a slash at its end. */
export function basePathOption(value: unknown): string {
  if (value === undefined || value === '' || value === '/') return ''
  if (typeof value === 'string' && /^(\/[^/?#\s]+)+\/?$/.test(value))
    return value.replace(/\/$/, '')
  throw badOption('basePath', value, "expected a path like '/conclave'")
}

/** Returns the path of a URL, without the query. */
export function pathOf(url = '/'): string {
  return url.split(/[?#]/, 1)[0] ?? '/'
}

/**
 * Returns the path of a route. The base path may be there or not: Express removes the path that it has mounted
 * a handler at, Fastify and Koa do not.
 */
export function routePath(path: string, basePath: string): string {
  const isBelow = path === basePath || path.startsWith(`${basePath}/`)
  const rest = isBelow ? path.slice(basePath.length) : path
  return rest.length > 1 && rest.endsWith('/') ? rest.slice(0, -1) : rest
}

/** The body size limit, far above the size of a member list. */
const maxBodyBytes = 65_536

/** Returns the object that the request contains; an empty one without a body. Rejects with `BAD_ARGUMENT`. */
export async function jsonBody(request: IncomingMessage): Promise<object> {
  const parsed = (request as { readonly body?: unknown }).body
  const value = parsed ?? parse(await textOf(request))
  if (typeof value === 'string' || Buffer.isBuffer(value)) return asObject(parse(String(value)))
  return asObject(value)
}

async function textOf(request: IncomingMessage): Promise<string> {
  const parts: Buffer[] = []
  let bytes = 0
  for await (const part of request as AsyncIterable<Buffer>) {
    bytes += part.length
    // Drain an oversized body, or its rest would block the next request on this connection.
    if (bytes <= maxBodyBytes) parts.push(part)
  }
  if (bytes > maxBodyBytes) throw invalid(`the body has more than ${String(maxBodyBytes)} bytes`)
  return Buffer.concat(parts).toString()
}

function parse(text: string): unknown {
  if (text.trim() === '') return {}
  try {
    return JSON.parse(text)
  } catch (error) {
    throw invalid(`the body is not JSON: ${messageOf(error)}`)
  }
}

function asObject(value: unknown): object {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value
  throw invalid('the body is not a JSON object')
}

function invalid(message: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', message)
}

/** A fully buffered response. */
export interface Answer {
  readonly status: number
  readonly type: string
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

/** Returns one line of text. */
export function text(status: number, line: string): Answer {
  return { status, type: 'text/plain; charset=utf-8', body: `${line}\n` }
}

/** Returns a JSON document. */
export function json(value: unknown, status = 200): Answer {
  return { status, type: 'application/json', body: `${JSON.stringify(value)}\n` }
}

/** The HTTP status of each error code. Other codes concern the peer's state, and get 503. */
const statuses: Partial<Readonly<Record<ErrorCode, number>>> = {
  BAD_ARGUMENT: 400,
  BAD_OPTION: 400,
  BAD_VERSION: 409,
  NEW_CONFIG_NO_QUORUM: 409,
  RECONFIG_IN_PROGRESS: 409,
  TIMEOUT: 504,
}

/** Returns the answer for an error: `{ error: { code, message, outcome } }`. */
export function errorAnswer(error: unknown): Answer {
  if (!(error instanceof CoordinationError))
    return json({ error: { message: messageOf(error) } }, 500)
  const { code, message, outcome } = error
  return json({ error: { code, message, outcome } }, statuses[code] ?? 503)
}

/** Sends an answer, without its body if the request was a `HEAD`. */
export function send(request: IncomingMessage, response: ServerResponse, answer: Answer): void {
  // The client has disconnected, or earlier middleware has responded.
  if (response.headersSent || response.destroyed) return
  const body = Buffer.from(answer.body)
  response.writeHead(answer.status, {
    'content-type': answer.type,
    'content-length': body.length,
    'cache-control': 'no-store',
    ...answer.headers,
  })
  response.end(request.method === 'HEAD' ? undefined : body)
}
