/** Checks the options of `ensemble()`, and makes the options of each peer from them. */
import type { Limits, Timing } from '@conclave/core/internal'
import { integerOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { resolveOptions, type PeerOptions } from '../options/options.ts'

/** Options of `ensemble`. */
export interface EnsembleOptions {
  /** Number of peers, from 1 to 9. All are voters, with the ids 1, 2 and so on. Default: 3. */
  readonly peers?: number | undefined
  /**
   * The source of all randomness, an integer from 0. The same test with the same seed runs the same way.
   * Default: 1.
   */
  readonly seed?: number | undefined
  /** The option `timing` of `open`, for every peer. Default: those of `Timing`. */
  readonly timing?: Partial<Timing> | undefined
  /** The option `limits` of `open`, for every peer. Default: those of `Limits`. */
  readonly limits?: Partial<Limits> | undefined
}

/** The checked options of an ensemble. */
export interface EnsembleSettings {
  readonly seed: number
  readonly peers: readonly PeerOptions[]
}

const maxPeers = 9

/** Checks the options of `ensemble()`. Throws `BAD_OPTION` for the first invalid one. */
export function resolveEnsembleOptions(given: EnsembleOptions = {}): EnsembleSettings {
  const bag = requireBag(given, 'the argument of ensemble()')
  refuseUnknownKeys(bag, ['peers', 'seed', 'timing', 'limits'])
  const { peers = 3, seed = 1, timing, limits } = given
  const count = integerOption(peers, 'peers', {
    min: 1,
    max: maxPeers,
    what: 'the number of peers',
  })
  integerOption(seed, 'seed', { min: 0, max: Number.MAX_SAFE_INTEGER, what: 'a seed' })
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const ensemble = ids.map((id) => ({ id, host: 'memory', port: id }))
  const options = { dir: 'memory', ensemble, insecure: true, timing, limits }
  return {
    seed,
    // A test causes its waits on purpose. `TestEnsemble` warns of those that never end.
    peers: ids.map((id) => ({
      ...resolveOptions({ id, ...options }),
      thread: 'inline',
      onWait: null,
    })),
  }
}
