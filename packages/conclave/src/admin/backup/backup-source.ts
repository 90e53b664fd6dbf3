/** Opens what `restore`, `inspectBackup` and `load` read from: a file, or a stream of bytes. */
import { createReadStream } from 'node:fs'
import { CoordinationError, isBytes, messageOf } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { badOption } from '@conclave/runtime'
import { refuseDatabaseUrl } from '../../options/options.ts'
import { cancelledBefore, cancellationError } from '../../platform/cancellation.ts'

/**
 * The path of a file, or its bytes: a Node.js stream, the body of a response, or the iterable of `peer.backup()`.
 */
export type ByteStream = string | AsyncIterable<Uint8Array>

/** Yields the bytes of a source. Throws `ABORTED` once the signal aborts. */
export async function* bytesOf(
  source: ByteStream,
  what: string,
  call: Pick<Call, 'signal'> = {},
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const bytes of typeof source === 'string' ? bytesOfFile(source) : source) {
    const cancellation = cancelledBefore(call)
    if (cancellation !== undefined) {
      throw cancellationError(cancellation, what, {
        outcome: 'not-applied',
        so: 'it is incomplete',
      })
    }
    if (!isBytes(bytes)) {
      throw badOption('source', bytes, 'a stream of text corrupts bytes: set no encoding on it')
    }
    yield bytes
  }
}

/** Throws `BAD_OPTION` unless the value can be a source. */
export function checkSource(value: unknown): void {
  refuseDatabaseUrl('source', value, 'the path of a file')
  const isStream = typeof value === 'object' && value !== null && Symbol.asyncIterator in value
  if (isStream || (typeof value === 'string' && value !== '')) return
  throw badOption('source', value, 'expected the path of a file, or a stream of its bytes')
}

async function* bytesOfFile(path: string): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    yield* createReadStream(path, { highWaterMark: 256 * 1024 }) as AsyncIterable<Buffer>
  } catch (error) {
    throw new CoordinationError('STORAGE_FAILED', `${path} cannot be read: ${messageOf(error)}`, {
      path,
      cause: error,
    })
  }
}
