/** The JSON body of a request, also if a parser of the framework has already read it. */
import type { IncomingMessage } from 'node:http'
import { CoordinationError, messageOf } from '@conclave/core/internal'

/** Members of an ensemble need much less. */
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
    // Read on: Node leaves the rest of a body in the connection, and the next request on it would wait.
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
