/** Hashes paths to the slots of a table in shared memory. */

/** About one in 4,096 changes of unrelated znodes has the same slot. */
export const slotCount = 4_096

/** Returns the slot of a path: FNV-1a over its UTF-16 units. */
export function slotOf(path: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < path.length; index += 1) {
    hash = Math.imul(hash ^ path.charCodeAt(index), 0x01000193)
  }
  return (hash ^ (hash >>> 15)) & (slotCount - 1)
}
