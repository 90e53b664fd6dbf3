import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { partBytes, partsOf } from '../../src/archive/snapshot-parts.ts'

/** Yields the bytes in one buffer, which it overwrites for the next chunk. */
async function* lent(bytes: Buffer, chunkBytes: number): AsyncGenerator<Uint8Array> {
  const chunk = Buffer.alloc(chunkBytes)
  for (let at = 0; at < bytes.length; at += chunkBytes)
    yield chunk.subarray(0, bytes.copy(chunk, 0, at))
}

test.each([
  [0, 1, [0]],
  [partBytes, 300_000, [partBytes]],
  [partBytes + 1, 300_000, [partBytes, 1]],
  [2 * partBytes + 5, 3 * partBytes, [partBytes, partBytes, 5]],
])('%i bytes in lent chunks of %i become whole parts', async (length, chunkBytes, lengths) => {
  const given = randomBytes(length)
  const parts = await Array.fromAsync(partsOf(lent(given, chunkBytes)), ({ bytes, isLast }) => ({
    copy: Buffer.from(bytes),
    isLast,
  }))

  expect(parts.map(({ copy }) => copy.length)).toEqual(lengths)
  expect(parts.findIndex(({ isLast }) => isLast)).toBe(lengths.length - 1)
  expect(Buffer.concat(parts.map(({ copy }) => copy)).equals(given)).toBe(true)
})
