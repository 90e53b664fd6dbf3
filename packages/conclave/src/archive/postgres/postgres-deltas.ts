/**
 * Reads a small object as its differences from known bytes. Each replica reads the head every second, and hosted databases charge
 * for what they send. The database compares the bytes themselves, so any known bytes give the right result.
 */

/** Its base64 has no line break. */
const blockBytes = 48

/** Returns the SQL for the blocks of the column `bytes` in base64, with commas between them. One that equals that of `known` is empty. */
export function deltaFrom(known: string): string {
  const blockOf = (bytes: string): string => `substr(${bytes}, at, ${blockBytes})`
  return `(SELECT string_agg(coalesce(encode(nullif(${blockOf('bytes')}, ${blockOf(known)}), 'base64'), ''), ',' ORDER BY at)
    FROM generate_series(1, octet_length(bytes), ${blockBytes}) AS at)`
}

/** An empty object has no delta. */
export function applyDelta(known: Buffer, delta: string | null | undefined): Buffer {
  const blocks = (delta?.split(',') ?? []).map((text, at) =>
    text === ''
      ? known.subarray(at * blockBytes, (at + 1) * blockBytes)
      : Buffer.from(text, 'base64'),
  )
  return Buffer.concat(blocks)
}
