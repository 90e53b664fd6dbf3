/** Measures the free space of a disk. */
import { statfs } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/** Returns the free space for a directory, which need not exist yet; `Infinity` if the system does not say. */
export async function freeBytesOf(directory: string): Promise<number> {
  // Deno asks for a permission.
  if ('Deno' in globalThis) return Infinity
  const path = resolve(directory)
  try {
    const { bavail, blocks, bsize } = await statfs(path)
    // Some network and virtual file systems report no size.
    return blocks === 0 ? Infinity : bavail * bsize
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT' && dirname(path) !== path
    return isMissing ? freeBytesOf(dirname(path)) : Infinity
  }
}
