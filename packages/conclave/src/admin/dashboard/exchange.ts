/** Requests and answers, the same for Node's servers and for `fetch` handlers. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { CoordinationError } from '@conclave/core'

/** A request. */
export interface PageRequest {
  readonly method: string
  readonly query: URLSearchParams
  header(name: string): string | undefined
  /** Reads the fields of a form. */
  form(): Promise<URLSearchParams>
}

/** A complete answer. */
export interface Answer {
  readonly status: number
  readonly type: 'text/html' | 'text/plain'
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

/** A value has at most 1 MiB, and each byte takes up to three characters in a form. */
const maxFormBytes = 4_194_304

/** What frameworks add to a request. */
interface FrameworkRequest extends IncomingMessage {
  /** The address before the framework has cut it. */
  readonly originalUrl?: unknown
  /** What a parser of the framework has made of the body. */
  readonly body?: unknown
}

/** Returns a request of Node, also behind the parsers of a framework. */
export function askedByNode(request: FrameworkRequest): PageRequest {
  const { originalUrl, url = '' } = request
  return {
    method: request.method ?? '',
    query: queryOf(typeof originalUrl === 'string' ? originalUrl : url),
    header: (name) => [request.headers[name]].flat()[0],
    form: async () => (request.readableEnded ? parsedForm(request.body) : readForm(request)),
  }
}

/** Returns a request of the Fetch API. */
export function askedByFetch(request: Request): PageRequest {
  return {
    method: request.method,
    query: queryOf(request.url),
    header: (name) => request.headers.get(name) ?? undefined,
    form: async () => (request.body === null ? new URLSearchParams() : readForm(request.body)),
  }
}

/** Sends an answer, unless something else has answered, or the client has left. */
export function send(request: IncomingMessage, response: ServerResponse, answer: Answer): void {
  if (response.headersSent || response.destroyed) return
  const body = Buffer.from(answer.body)
  response.writeHead(answer.status, { ...headersOf(answer), 'content-length': body.length })
  response.end(request.method === 'HEAD' ? undefined : body)
}

/** Returns an answer for the Fetch API. */
export function responseOf(answer: Answer): Response {
  return new Response(answer.body, { status: answer.status, headers: headersOf(answer) })
}

function headersOf({ type, headers }: Answer): Record<string, string> {
  return {
    'content-type': `${type}; charset=utf-8`,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    // The address holds paths of znodes.
    'referrer-policy': 'same-origin',
    ...headers,
  }
}

function queryOf(url: string): URLSearchParams {
  const at = url.indexOf('?')
  return new URLSearchParams(at < 0 ? '' : url.slice(at + 1).replace(/#.*/, ''))
}

function parsedForm(body: unknown): URLSearchParams {
  if (typeof body === 'string' || Buffer.isBuffer(body)) return new URLSearchParams(String(body))
  const fields = Object.entries(body ?? {}).filter(([, value]) => typeof value === 'string')
  return new URLSearchParams(fields as [string, string][])
}

async function readForm(body: AsyncIterable<Uint8Array>): Promise<URLSearchParams> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    // Read on: Node leaves the rest of a body in the connection, and the next request on it would wait.
    if (size <= maxFormBytes) chunks.push(chunk)
  }
  if (size > maxFormBytes) {
    const message = `the form has more than ${maxFormBytes.toLocaleString('en')} bytes: write this value with a program`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }
  return new URLSearchParams(Buffer.concat(chunks).toString())
}
