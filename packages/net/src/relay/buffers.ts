/**
 * Frees the relay's large buffers as soon as their last user is done. V8 lets 32 MiB of dead buffers collect in each thread,
 * which would be most of the memory that a flood takes.
 *
 * Each `adopt` or `retain` needs one `release`. Without it, as after a broken connection, the garbage collector steps in.
 */
import { freeBuffer } from '@conclave/runtime'

/** Smaller buffers may be part of Node's pool, and are not worth the call. */
const minBytes = 16 * 1024
const userCounts = new WeakMap<ArrayBufferLike, number>()

/** Becomes the first user of a buffer that nobody else will read again. Ignores a view of a part. */
export function adopt<T extends Uint8Array>(bytes: T): T {
  if (bytes.length >= minBytes && bytes.length === bytes.buffer.byteLength)
    userCounts.set(bytes.buffer, 1)
  return bytes
}

export function retain({ buffer }: Uint8Array): void {
  const count = userCounts.get(buffer)
  if (count !== undefined) userCounts.set(buffer, count + 1)
}

export function release({ buffer }: Uint8Array): void {
  const count = userCounts.get(buffer)
  if (count === undefined) return
  if (count > 1) return void userCounts.set(buffer, count - 1)
  userCounts.delete(buffer)
  freeBuffer(buffer)
}
