/**
 * Finds the limit of V8's old generation, at which a thread runs out of memory. V8 only reports its sum with the young
 * generation, whose size depends on flags and on the machine. heap-capacity.ts uses the
 * limit.
 */

const mib = 1024 * 1024

/**
 * Passes the heap flags to a peer's thread. They apply to all threads, but that thread cannot see the process's
 * options.
 */
export const heapFlagsVariable = 'CONCLAVE_HEAP_FLAGS'

/** Returns the flags of the process that set the sizes of the generations. A later one replaces an earlier one. */
export function heapFlags(): string {
  const { env, execArgv } = process
  const all = [env[heapFlagsVariable], env['NODE_OPTIONS'], ...execArgv].join(' ')
  return all.match(/--max[-_](?:old|semi)[-_]space[-_]size=\d+/g)?.join(' ') ?? ''
}

/** What a thread knows of its heap. */
export interface HeapFacts {
  /** The limit of both generations together. */
  readonly heapBytes: number
  readonly flags: string
  /** The young generation of a worker thread, unless a flag sets it; `undefined` in the main thread. */
  readonly threadYoungMib: number | undefined
}

/** Returns the limit of the old generation. If in doubt, underestimates it. */
export function oldGenerationBytes(facts: HeapFacts): number {
  const flaggedBytes = flagOf(facts.flags, 'old') * mib
  // A program can change `NODE_OPTIONS` for its children. Then the flag does not apply here.
  if (flaggedBytes > 0 && flaggedBytes < facts.heapBytes) return flaggedBytes
  return Math.max(facts.heapBytes - youngBytes(facts), mib)
}

function youngBytes({ heapBytes, flags, threadYoungMib }: HeapFacts): number {
  const semiSpaceMib = flagOf(flags, 'semi')
  // The young generation has three semi-spaces, whose size V8 rounds up to a power of two.
  if (semiSpaceMib > 0) return 3 * 2 ** Math.ceil(Math.log2(semiSpaceMib)) * mib
  if (threadYoungMib !== undefined) return threadYoungMib * mib
  // V8 takes less on a machine with little memory.
  return Math.min(192 * mib, heapBytes / 4)
}

/** Returns the size in MiB, or 0 without the flag. */
function flagOf(flags: string, space: 'old' | 'semi'): number {
  const flag = flags.split(' ').findLast((one) => one.includes(space))
  return Number(flag?.split('=')[1] ?? 0)
}
