/**
 * Compresses text with gzip, in Node's thread pool. Under a test clock it runs synchronously: otherwise virtual time
 * would advance meanwhile, and a seeded run would not be reproducible.
 */
import { promisify, TextDecoder } from 'node:util'
import { constants, gunzip, gunzipSync, gzip, gzipSync } from 'node:zlib'
import { systemClock, type Clock } from '../../support/clock.ts'

/** Each piece of the output needs a turn of the event loop. The default is 16 KiB. */
const chunkSize = 256 * 1_024

export async function compress(text: string, clock: Clock): Promise<Uint8Array> {
  const options = { level: constants.Z_BEST_SPEED, chunkSize }
  return clock === systemClock ? promisify(gzip)(text, options) : gzipSync(text, options)
}

/** Returns the text. Rejects if the data is corrupt, and as soon as the text exceeds `maxBytes`. */
export async function decompress(
  data: Uint8Array,
  maxBytes: number,
  clock: Clock,
): Promise<string> {
  const options = { maxOutputLength: Math.max(1, maxBytes), chunkSize }
  try {
    const bytes =
      clock === systemClock ? await promisify(gunzip)(data, options) : gunzipSync(data, options)
    return new TextDecoder().decode(bytes)
  } catch (cause) {
    if ((cause as { readonly code?: unknown }).code !== 'ERR_BUFFER_TOO_LARGE') throw cause
    const message = `its chunks expand to more than the ${String(maxBytes)} bytes of its manifest`
    throw new Error(message, { cause })
  }
}
