/** The jobs of the lines `fan-out-…`, for each system. A child returns its number, and the parent adds those up. */

export interface Child {
  readonly number: number
  readonly text: string
}

const text = 'x'.repeat(170)

/** Returns the data of children of about 200 B, with the numbers from 1 on. */
export function childrenOf(count: number): Child[] {
  return Array.from({ length: count }, (_, at) => ({ number: at + 1, text }))
}

export function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0)
}
