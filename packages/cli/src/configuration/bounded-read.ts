/** Reads a value or a configuration into memory. A wrong file, such as a disk image, must not fill it. */
import type { Readable } from 'node:stream'
import { UsageError } from './usage-error.ts'

/** More than any znode or configuration has. */
const maxBytes = 2 ** 26

/** Reads a whole stream. Throws a `UsageError`, which names it, as soon as it is too long. */
export async function readBounded(stream: Readable, name: string): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of stream) {
    chunks.push(Buffer.from(chunk as Buffer))
    size += (chunk as Buffer).length
    if (size > maxBytes) {
      throw new UsageError(
        `${name} has more than ${String(maxBytes)} bytes, which is the limit; use a smaller input`,
      )
    }
  }
  return Buffer.concat(chunks)
}
