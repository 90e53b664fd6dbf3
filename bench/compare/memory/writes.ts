/** The writes of the lines about memory, which are the same for every system. */

export interface Shape {
  readonly keyCount: number
  /** The sizes of the values. In each round, a key gets the next one. */
  readonly sizes: readonly number[]
}

/** Writes every key three times, with up to 64 callers and about 1 MB in flight. */
export async function writeRounds(
  { keyCount, sizes }: Shape,
  set: (key: string, bytes: number) => Promise<unknown>,
): Promise<void> {
  const callerCount = Math.min(Math.ceil(1e6 / Math.max(...sizes)), 64)
  for (let round = 0; round < 3; round += 1) {
    let next = 0
    const call = async (): Promise<void> => {
      for (let key = next++; key < keyCount; key = next++) {
        await set(`key-${String(key)}`, sizes[(key + round) % sizes.length] ?? 0)
      }
    }
    await Promise.all(Array.from({ length: callerCount }, call))
  }
}
