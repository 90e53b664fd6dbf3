/**
 * Limits of what a leader accepts in a forwarded request. A larger request would break the link to the leader, and
 * would be resent and break it again after every reconnect. So the peer that hosts the session refuses such a request.
 */
import { unreachable } from '../assert.ts'
import type { Operation, WriteRequest } from '../state/request.ts'

export const forwardingBounds = {
  /** Length of a path, scheme or id, in UTF-16 units. */
  maxTextLength: 65_536,
  /** Fields of all operations and ACL entries together: each one costs memory to decode. */
  maxFields: 262_144,
} as const

const fieldsOfOperation = 8
const fieldsOfEntry = 4

/** Returns why the request cannot be forwarded, or `null`. */
export function unforwardable(request: WriteRequest): string | null {
  switch (request.type) {
    case 'close-session':
    case 'reconfigure':
      return null
    case 'transaction':
      return faultOf(request.operations)
    case 'create':
    case 'set':
    case 'set-acl':
    case 'delete':
    case 'batch':
      return faultOf([request])
    default:
      return unreachable(request)
  }
}

type Part = Operation | Extract<WriteRequest, { readonly type: 'set-acl' | 'batch' }>

function faultOf(parts: readonly Part[]): string | null {
  const { maxTextLength, maxFields } = forwardingBounds
  let fields = 0
  for (const part of parts) {
    fields += fieldsOfOperation
    if (part.path.length > maxTextLength) return tooLong('a path', part.path.length)
    const acl = 'acl' in part ? (part.acl ?? []) : []
    fields += fieldsOfEntry * acl.length
    for (const { scheme, id } of acl) {
      const length = Math.max(scheme.length, id.length)
      if (length > maxTextLength) return tooLong('a scheme or an id', length)
    }
  }
  if (fields <= maxFields) return null
  return `the write has about ${String(fields)} fields, the limit is ${String(maxFields)}; split it`
}

function tooLong(what: string, length: number): string {
  return `${what} of the write has ${String(length)} characters, the limit is ${String(forwardingBounds.maxTextLength)}`
}
