/**
 * Rows of 32-bit numbers, many of them in one block.
 *
 * A number takes 4 bytes here, and 8 as a field of an object. Garbage collections neither copy the numbers
 * nor read them, so znodes that are created by the thousand cost them little.
 *
 * A returned row is taken again before a new block is made, and a block without rows in use is dropped.
 */
const rowsPerBlock = 128

/** Each block begins with these numbers, before its first row. */
const usedCount = 0
/** Where the first free row begins; 0 if there is none. A free row begins with the next one's place. */
const firstFree = 1
/** The place of the block among those with free rows. */
const openPlace = 2
const headerLength = 3

export class Rows {
  readonly #width: number
  readonly #rowsPerBlock: number
  /** The blocks with free rows. */
  readonly #open: Int32Array[] = []
  /** The block of the row that was taken last. */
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

  /** Takes a row, which has any content. It begins at the returned place of `block`. */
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

  /** Returns a row. Nobody may read or write it from now on. */
  release(block: Int32Array, row: number): void {
    if (block[firstFree] === 0) this.#open[(block[openPlace] = this.#open.length)] = block
    block[row] = block[firstFree] as number
    block[firstFree] = row
    const used = (block[usedCount] as number) - 1
    block[usedCount] = used
    if (used === 0 && this.#open.length > 1) this.#drop(block)
  }

  #drop(block: Int32Array): void {
    const last = this.#open.pop() as Int32Array
    if (last === block) return
    const place = block[openPlace] as number
    this.#open[place] = last
    last[openPlace] = place
  }

  #addBlock(): Int32Array {
    const end = headerLength + this.#rowsPerBlock * this.#width
    const block = new Int32Array(end)
    for (let row = headerLength; row < end; row += this.#width) {
      const next = row + this.#width
      block[row] = next < end ? next : 0
    }
    block[firstFree] = headerLength
    block[openPlace] = this.#open.length
    this.#open.push(block)
    return block
  }
}
