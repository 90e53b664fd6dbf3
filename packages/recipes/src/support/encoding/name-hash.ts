/** The hash that spreads names over buckets. It is part of the stored formats of schedules and queues. */

/** Returns FNV-1a, with the high bits folded in: the low ones alone depend only on the low bits of the characters. */
export function hashOfName(name: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < name.length; at += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193)
  }
  return (hash ^ (hash >>> 16)) >>> 0
}
