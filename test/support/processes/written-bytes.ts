/** Finds the end of the data in a preallocated file. */
import { readFileSync } from 'node:fs'

/**
 * Returns the length of a file without the zeros at its end. After a kill, a peer's last segment
 * ends with preallocated zeros.
 */
export function writtenBytes(file: string): number {
  return readFileSync(file).findLastIndex((byte) => byte !== 0) + 1
}
