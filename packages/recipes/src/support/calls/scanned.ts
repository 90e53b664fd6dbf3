/** Reads a whole scan into memory. */
import type { ReadOptions, ScannedZnode, ZnodeSource } from '@conclave/core'
import { ignoring } from '../error-codes.ts'

/** Returns a znode, and then what is below it. Returns nothing if it does not exist. */
export async function scanned(
  source: ZnodeSource,
  path: string,
  depth: 'node' | 'children' | 'subtree',
  options?: ReadOptions,
): Promise<ScannedZnode[]> {
  const znodes = Array.fromAsync(source.scan(path, { ...options, depth }))
  return (await znodes.catch(ignoring('NO_NODE'))) ?? []
}
