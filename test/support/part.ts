/** The flag `--part N/M`, which divides a long run among M commands. */

export interface Part {
  /** Returns true if the item with this number belongs to the part. Each number belongs to exactly one of the M parts. */
  has(number: number): boolean
}

export function partOf(flag: string): Part {
  const [part = 0, count = 0] = /^\d+\/\d+$/.test(flag) ? flag.split('/').map(Number) : []
  if (part < 1 || part > count) throw new Error(`--part is "${flag}": use 1/4 to 4/4, for example`)
  return { has: (number) => number % count === part - 1 }
}
