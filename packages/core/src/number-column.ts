/**
 * A list of numbers in small typed arrays, for indexes with a row for each page of the log. It takes only the bytes of
 * its numbers, outside the heap, and neither copies them to grow nor keeps spare room after it has shrunk.
 */
import { Fifo } from './fifo.ts'

const blockBits = 9
const blockSize = 1 << blockBits

type Block = Float64Array | Uint32Array

export class NumberColumn {
  readonly #Block: new (length: number) => Block
  readonly #blocks = new Fifo<Block>()
  /** The place of the first number in the first block. */
  #head = 0
  #size = 0

  constructor(Block: new (length: number) => Block) {
    this.#Block = Block
  }

  get size(): number {
    return this.#size
  }

  /** `index` must be below `size`. */
  at(index: number): number {
    const place = this.#head + index
    return (this.#blocks.at(place >>> blockBits) as Block)[place % blockSize] as number
  }

  push(value: number): void {
    const place = this.#head + this.#size
    if (place === this.#blocks.size * blockSize) this.#blocks.push(new this.#Block(blockSize))
    const block = this.#blocks.at(place >>> blockBits) as Block
    block[place % blockSize] = value
    this.#size += 1
  }

  /** Removes all but the first `count` numbers. Later pushes reuse their blocks. */
  keepFirst(count: number): void {
    this.#size = count
  }

  dropFirst(count: number): void {
    this.#size -= count
    for (this.#head += count; this.#head >= blockSize; this.#head -= blockSize) this.#blocks.shift()
  }

  /** Counts the numbers up to and including `bound`, by binary search. They must not fall. */
  countUpTo(bound: number): number {
    let [low, high] = [0, this.#size]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.at(middle) <= bound) low = middle + 1
      else high = middle
    }
    return low
  }
}
