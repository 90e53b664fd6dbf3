/** Answers of the routes, and how they are sent. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { CoordinationError, messageOf, type ErrorCode } from '@conclave/core/internal'

/** A complete answer. */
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

/** The status for errors that are not about the state of the peer, which is 503. */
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
  // The client has left, or something before this handler has answered.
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
