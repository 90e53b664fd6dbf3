/** Common request and response types for the dashboard, with adapters for Node's HTTP server and the Fetch API. */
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

/** A fully buffered response. */
export interface Answer {
  readonly status: number
  readonly type: 'text/html' | 'text/plain' | 'application/json'
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

/** A value has at most 1 MiB, and each byte takes up to three characters in a form. */
const maxFormBytes = 4_194_304

/** What frameworks add to a request. */
interface FrameworkRequest extends IncomingMessage {
  /** The URL before the framework stripped the mount path. */
  readonly originalUrl?: unknown
  /** The body, if middleware has already parsed it. */
  readonly body?: unknown
}

/** Adapts a Node request, even if middleware has already consumed its body. */
export function fromNodeRequest(request: FrameworkRequest): PageRequest {
  const { originalUrl, url = '' } = request
  return {
    method: request.method ?? '',
    query: queryOf(typeof originalUrl === 'string' ? originalUrl : url),
    header: (name) => [request.headers[name]].flat()[0],
    form: async () => (request.readableEnded ? parsedForm(request.body) : readForm(request)),
  }
}

/** Adapts a request of the Fetch API. */
export function fromFetchRequest(request: Request): PageRequest {
  return {
    method: request.method,
    query: queryOf(request.url),
    header: (name) => request.headers.get(name) ?? undefined,
    form: async () => (request.body === null ? new URLSearchParams() : readForm(request.body)),
  }
}

/** Sends the response, unless another handler has responded or the client has disconnected. */
export function send(request: IncomingMessage, response: ServerResponse, answer: Answer): void {
  if (response.headersSent || response.destroyed) return
  const body = Buffer.from(answer.body)
  response.writeHead(answer.status, { ...headersOf(answer), 'content-length': body.length })
  response.end(request.method === 'HEAD' ? undefined : body)
}

/** Converts a response to the Fetch API. */
export function responseOf(answer: Answer): Response {
  return new Response(answer.body, { status: answer.status, headers: headersOf(answer) })
}

function headersOf({ type, headers }: Answer): Record<string, string> {
  return {
    'content-type': `${type}; charset=utf-8`,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    // Our URLs contain znode paths, which must not leak to other sites.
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
    // Drain an oversized body, or its rest would block the next request on this connection.
    if (size <= maxFormBytes) chunks.push(chunk)
  }
  if (size > maxFormBytes) {
    const message = `the form has more than ${maxFormBytes.toLocaleString('en')} bytes: write this value with a program`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }
  return new URLSearchParams(Buffer.concat(chunks).toString())
}
