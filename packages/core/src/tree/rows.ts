/**
 * A pool allocator for fixed-width rows of 32-bit integers. Each znode stores its numeric fields in one row. Rows are
 * allocated from blocks (`Int32Array`s), each with a header and a free list.
 *
 * A number takes 4 bytes here, and 8 as a field of an object. The garbage collector neither scans nor copies typed
 * arrays, so creating thousands of znodes stays cheap.
 *
 * Freed rows are reused before a new block is allocated. An empty block is dropped if another block has free rows.
 */
const rowsPerBlock = 128

/** Header field: the number of rows in use. */
const usedCount = 0
/** Header field: the offset of the first free row, or 0. Each free row begins with the offset of the next. */
const firstFree = 1
/** Header field: the block's index in `#open`. */
const openIndex = 2
const headerLength = 3

export class Rows {
  readonly #width: number
  readonly #rowsPerBlock: number
  /** The blocks with free rows. */
  readonly #open: Int32Array[] = []
  /** The block of the last allocated row. */
  block: Int32Array

  /** `width` is the length of a row. */
  constructor(width: number, perBlock = rowsPerBlock) {
    this.#width = width
    this.#rowsPerBlock = perBlock
    this.block = this.#addBlock()
  }

  /** Number of blocks with free rows. */
  get openCount(): number {
    return this.#open.length
  }

  /** Allocates an uninitialized row, and returns its offset in `block`. */
  take(): number {
    const block = this.#open.at(-1) ?? this.#addBlock()
    const row = block[firstFree] as number
    const next = block[row] as number
    block[firstFree] = next
    block[usedCount] = (block[usedCount] as number) + 1
    if (next === 0) this.#open.pop()
    this.block = block
    return row
  }

  /** Frees a row. It must not be accessed afterwards. */
  release(block: Int32Array, row: number): void {
    if (block[firstFree] === 0) this.#open[(block[openIndex] = this.#open.length)] = block
    block[row] = block[firstFree] as number
    block[firstFree] = row
    const used = (block[usedCount] as number) - 1
    block[usedCount] = used
    if (used === 0 && this.#open.length > 1) this.#drop(block)
  }

  #drop(block: Int32Array): void {
    const last = this.#open.pop() as Int32Array
    if (last === block) return
    const index = block[openIndex] as number
    this.#open[index] = last
    last[openIndex] = index
  }

  #addBlock(): Int32Array {
    const end = headerLength + this.#rowsPerBlock * this.#width
    const block = new Int32Array(end)
    for (let row = headerLength; row < end; row += this.#width) {
      const next = row + this.#width
      block[row] = next < end ? next : 0
    }
    block[firstFree] = headerLength
    block[openIndex] = this.#open.length
    this.#open.push(block)
    return block
  }
}
