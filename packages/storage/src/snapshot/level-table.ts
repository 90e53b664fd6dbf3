/**
 * Reads the tables of a closed LevelDB, and verifies their checksums. LevelDB does not verify them itself, and one
 * corrupt byte can abort the process (`Assertion 'internal_key.size() >= 8' failed`).
 *
 * A table is a sequence of blocks, each followed by its type and a CRC-32C. The footer points to two index blocks,
 * which point to all other blocks. Only the tables in MANIFEST are checked: a crash may have left others incomplete.
 * LevelDB itself reports all other problems.
 */
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { isError } from '@conclave/core/internal'
import { nextTurn } from '@conclave/runtime'
import { isMissing } from '../files/files.ts'
import { crc32c } from '../codec/crc.ts'
import { internalKeyIn, masked, Reader } from './level-bytes.ts'
import { tableName, versionOf } from './level-manifest.ts'
import { CorruptionError } from './snapshot.ts'

/** The position of a block in a table file. */
interface BlockHandle {
  readonly offset: number
  readonly size: number
}

/** One version of a key. */
export interface TableEntry {
  readonly key: Buffer
  readonly sequence: number
  /** `null` for a tombstone. */
  readonly value: Buffer | null
}

/** Type and CRC after each block. */
const trailerBytes = 5
const footerBytes = 48
const footerMagic = 0xdb4775248b80fb57n

/** Throws a `CorruptionError` if a table of the database is not as it was written. */
export async function assertTables(directory: string): Promise<void> {
  for (const number of (await versionOf(directory)).tables.keys()) {
    const blocks = blocksOf(join(directory, tableName(number)))
    while ((await blocks.next()).done !== true);
  }
}

/** Yields the entries of a table in their order, in batches that are not empty. */
export async function* entriesOf(path: string): AsyncGenerator<TableEntry[], void> {
  for await (const blocks of blocksOf(path)) {
    const entries: TableEntry[] = []
    for (const block of blocks) {
      let whole = Buffer.alloc(0)
      forEachEntry(block, (value, sharedBytes, rest) => {
        whole = Buffer.concat([whole.subarray(0, sharedBytes), rest])
        const { key, sequence, isTombstone } = internalKeyIn(whole)
        entries.push({ key, sequence, value: isTombstone ? null : value })
      })
    }
    yield entries
  }
}

/** Checks all blocks of a table, and yields those with data. A missing table is left to LevelDB, which reports it. */
async function* blocksOf(path: string): AsyncGenerator<Buffer[], void> {
  const file = await openTable(path)
  if (file === null) return
  try {
    const { size } = await file.stat()
    const footer = await readExactly(file, { offset: size - footerBytes, size: footerBytes })
    if (footer.readBigUInt64LE(footerBytes - 8) !== footerMagic) throw new Error('no footer')
    const reader = new Reader(footer)
    const meta = await readIndexBlock(file, readHandle(reader))
    for (const run of meta) await readBlocks(file, run)
    for (const run of await readIndexBlock(file, readHandle(reader)))
      yield await readBlocks(file, run)
  } catch (error) {
    // Rethrow I/O errors. All others, including a read beyond the end of a buffer, mean corruption.
    if (isError(error) && 'code' in error && error.name !== 'RangeError') throw error
    throw new CorruptionError(`LevelDB in ${path}: ${String(error)}`, { cause: error })
  } finally {
    await file.close()
  }
}

async function openTable(path: string): Promise<FileHandle | null> {
  try {
    return await open(path, 'r')
  } catch (error) {
    if (isMissing(error)) return null
    throw error
  }
}

/** Reads an index block. Returns its block handles, grouped into contiguous runs. */
async function readIndexBlock(file: FileHandle, handle: BlockHandle): Promise<BlockHandle[][]> {
  const [block = Buffer.alloc(0)] = await readBlocks(file, [handle])
  const handles: BlockHandle[] = []
  forEachEntry(block, (value) => handles.push(readHandle(new Reader(value))))
  return runsOf(handles)
}

async function readExactly(file: FileHandle, { offset, size }: BlockHandle): Promise<Buffer> {
  const isPossible = Number.isSafeInteger(offset) && offset >= 0 && size <= 1 << 30
  if (!isPossible) throw new Error('a block has an impossible place')
  const bytes = Buffer.allocUnsafe(size)
  const { bytesRead } = await file.read(bytes, 0, size, offset)
  if (bytesRead < size) throw new Error(`a block ends early, at ${offset}`)
  return bytes
}

/** Number of bytes verified per turn of the event loop. */
const runBytes = 256 * 1024

/** Groups the blocks that directly follow each other. */
function runsOf(handles: readonly BlockHandle[]): BlockHandle[][] {
  const runs: BlockHandle[][] = []
  let end = -1
  for (const handle of handles) {
    const run = runs.at(-1)
    const isNext = handle.offset === end && end - (run?.[0]?.offset ?? 0) < runBytes
    if (run !== undefined && isNext) run.push(handle)
    else runs.push([handle])
    end = handle.offset + handle.size + trailerBytes
  }
  return runs
}

/** Reads blocks that directly follow each other, and checks their CRCs. */
async function readBlocks(file: FileHandle, run: readonly BlockHandle[]): Promise<Buffer[]> {
  const size = run.reduce((sum, handle) => sum + handle.size + trailerBytes, 0)
  const bytes = await readExactly(file, { offset: run[0]?.offset ?? 0, size })
  await nextTurn()
  let at = 0
  return run.map((handle) => {
    const block = bytes.subarray(at, at + handle.size)
    const summed = bytes.subarray(at, at + handle.size + 1)
    if (bytes.readUInt32LE(at + handle.size + 1) !== masked(crc32c(summed))) {
      throw new Error(`the block at ${handle.offset} is not as it was written`)
    }
    at += handle.size + trailerBytes
    return block
  })
}

/**
 * Visits the entries of a block, which end where its restart points begin. A key is `sharedBytes` of the previous key,
 * and then `rest`.
 */
function forEachEntry(
  block: Buffer,
  visit: (value: Buffer, sharedBytes: number, rest: Buffer) => void,
): void {
  const restarts = block.readUInt32LE(block.length - 4)
  const reader = new Reader(block.subarray(0, block.length - 4 * (restarts + 1)))
  while (!reader.isAtEnd) {
    const sharedBytes = reader.varint()
    const restBytes = reader.varint()
    const valueBytes = reader.varint()
    const rest = reader.take(restBytes)
    visit(reader.take(valueBytes), sharedBytes, rest)
  }
}

function readHandle(reader: Reader): BlockHandle {
  return { offset: reader.varint(), size: reader.varint() }
}
