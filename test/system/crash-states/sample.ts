/** A part of something long: one in `every`, from the one at `first` on, which is less than `every`. */
export interface Sample {
  readonly every: number
  readonly first: number
}

/** Returns the sample of this turn. So many turns in a row have everything. */
export function sampleOf(every: number, turn: number): Sample {
  return { every, first: turn % every }
}

/** Returns whether the one at this index belongs to the sample. */
export function isIn({ every, first }: Sample, index: number): boolean {
  return index % every === first
}
