/**
 * The seeded random numbers of a simulation run. Each kind of decision has an independent stream, whose nth value is
 * `hash(seed, stream, owner, n)`.
 *
 * So removing a fault from a run, or making a delay constant, leaves the other streams unchanged. With one shared
 * generator, every such change would give a different run, and a failing run could not be shrunk.
 */

/** Each kind of decision has its own streams. */
export const streamNames = [
  'scenario',
  'faults',
  'fault-detail',
  'connect',
  'delay-liveness',
  'delay-data',
  'break',
  'disk-sync',
  'disk-group',
  'disk-read',
  'disk-crash',
  'step',
  'restart',
  'core',
  'workload',
  'password',
  'survivors',
  'reconfiguration',
  'reaping',
  'read-only',
  'lists',
  'quotas',
  'memory',
  'weights',
  'roaming',
  'backups',
  'restored',
  'leases',
] as const
export type StreamName = (typeof streamNames)[number]

const twoTo32 = 2 ** 32

/** Mixes two 32-bit words into one. Every bit of both affects every bit of the result. */
function mix(a: number, b: number): number {
  let h = Math.imul(a ^ (b + 0x9e3779b9), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 15), 0xc2b2ae35)
  h = Math.imul(h ^ (h >>> 13), 0x27d4eb2f)
  return (h ^ (h >>> 16)) >>> 0
}

/** Returns 32 random bits: draw `n` of a stream. The result never changes, on any machine. */
export function hash(seed: number, stream: StreamName, owner: number, n: number): number {
  return mix(mix(baseOf(seed, stream, owner), n % twoTo32), Math.floor(n / twoTo32))
}

function baseOf(seed: number, stream: StreamName, owner: number): number {
  const halves = mix(mix(0x2545f491, seed % twoTo32), Math.floor(seed / twoTo32))
  return mix(mix(halves, streamNames.indexOf(stream)), owner)
}

/** One stream, drawn in order. `owner` is the peer, link or client that the draws are for. */
export class Random {
  readonly #base: number
  #count = 0

  constructor(seed: number, stream: StreamName, owner = 0) {
    this.#base = baseOf(seed, stream, owner)
  }

  /** Returns 32 random bits. */
  bits(): number {
    const n = this.#count
    this.#count += 1
    return mix(mix(this.#base, n), 0)
  }

  /** Returns a number from 0 up to, but not including, 1. */
  unit(): number {
    return this.bits() / twoTo32
  }

  /**
   * Returns true with this probability. Always draws, even for 0 and 1: later draws must not
   * change.
   */
  chance(probability: number): boolean {
    return this.unit() < probability
  }

  /** Returns an integer from `from` to `upTo`, both included. */
  integer(from: number, upTo: number): number {
    return from + Math.floor(this.unit() * (upTo - from + 1))
  }

  /** Returns an exponentially distributed integer with this mean, at most twenty times the mean. */
  exponential(mean: number): number {
    return Math.floor(Math.min(-Math.log(1 - this.unit()), 20) * mean)
  }

  /** Returns one item of the list. Throws if the list is empty. */
  pick<T>(list: readonly T[]): T {
    const at = Math.floor(this.unit() * list.length)
    if (at >= list.length) throw new RangeError('pick: the list is empty')
    return list[at] as T
  }
}
