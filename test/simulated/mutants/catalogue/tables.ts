/** Mutants of maps and limiters: a value after its time, two winners, a change that counts twice, more than the limit. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const seeds = 'test/simulated/recipes/seeds'
const inMaps = failing(seeds, 'map keeps its invariant')
const inEvictingMaps = failing(seeds, 'evicting-map keeps its invariant')
const inLimiters = failing(seeds, 'limiter keeps its invariant')
const inAgreement = (name: string): InTests => failing('test/simulated/limiters/agreement', name)
const inBursts = inAgreement('never exceed a limit together')

function mutant(id: string, bug: string, edit: [string, string, string], found: InTests): Mutant {
  const [file, from, to] = edit
  const home = /^(batch|leader|peer)\//.test(file) ? 'core' : 'recipes'
  const edits = [{ file: `packages/${home}/src/${file}`, from, to }]
  return { id, bug, expects: [], edits, found }
}

export const tableMutants: readonly Mutant[] = [
  mutant(
    'X330',
    'a map returns a key until it is swept',
    [
      'table/key-reads.ts',
      'entry.expiresMs > this.#reader.clock.latestMs ? entry : undefined',
      'entry',
    ],
    inMaps,
  ),
  mutant(
    'X331',
    'expiry is decided by the clock of the reader',
    [
      'table/leader-clock.ts',
      'localMs + this.#highMs + (localMs - this.#sampledMs) * drift',
      'localMs',
    ],
    inMaps,
  ),
  mutant(
    'X332',
    'add replaces a key that has not expired',
    ['batch/write-set.ts', 'time.hasPassed(entry.expiresMs)', 'entry.expiresMs < Infinity'],
    inMaps,
  ),
  mutant(
    'X333',
    'a change of a key ignores its version',
    ['batch/write-set.ts', 'txn.set(path, data, before.stat.version)', 'txn.set(path, data)'],
    inMaps,
  ),
  mutant(
    'X334',
    'a batch whose answer was lost is written again',
    ['table/receipt.ts', 'parseSize(latest.data).batch > parseSize(data).batch', 'false'],
    inMaps,
  ),
  mutant(
    'X335',
    'a batch whose answer was lost counts as written',
    ['table/receipt.ts', '    return undefined\n', '    return { data, stat }\n'],
    inMaps,
  ),
  mutant(
    'X337',
    'expired keys are never swept',
    ['table/sweeper.ts', 'paths.slice(at, at + chunkSize)', 'paths.slice(at, at)'],
    inMaps,
  ),
  mutant(
    'X390',
    'an evicting map grows beyond its size',
    [
      'batch/write-set.ts',
      'if (excessKeys > 0 || excessBytes > 0) this',
      'if (excessKeys > 99) this',
    ],
    inEvictingMaps,
  ),
  mutant(
    'X391',
    'an evicting map acknowledges a write that lacks room, and keeps the old value',
    ['batch/write-set.ts', 'this.#onShortfall(path, excessKeys, excessBytes)', 'return old'],
    inEvictingMaps,
  ),
  mutant(
    'X340',
    'a limiter ignores the cost of a take',
    ['batch/take.ts', '= blockingMs(grants, limit - cost)', '= blockingMs(grants, limit - 1)'],
    inLimiters,
  ),
  mutant(
    'X341',
    'a limiter forgets grants that are still in the window',
    ['batch/grants.ts', 'atMs >= provenMs - longestMs)', 'atMs >= provenMs - longestMs / 2)'],
    inLimiters,
  ),
  mutant(
    'X342',
    'takes that share a write count as one',
    [
      'batch/grants.ts',
      '(isMerged ? (costs.pop() ?? 0) : 0)',
      '(isMerged ? 0 * (costs.pop() ?? 0) : 0)',
    ],
    inLimiters,
  ),
  mutant(
    'X345',
    'a wait that was allowed never lets the next one go',
    ['limiter/limiter.ts', '        releaseNext(taken.remaining)\n', ''],
    inLimiters,
  ),
  mutant(
    'X2400',
    'a process takes all room alone',
    [
      'limiter/relay/agreement.ts',
      '(count - 1) * unconfirmedCost + count * cost <= limit - used',
      'cost <= limit - used',
    ],
    inBursts,
  ),
  mutant(
    'X2401',
    'a process decides alone beside an open ask',
    ['limiter/relay/agreement.ts', ' || asks !== undefined) return false', ') return false'],
    inBursts,
  ),
  mutant(
    'X2403',
    'an ask ignores the earlier ones',
    [
      'limiter/relay/agreement.ts',
      'if (earlierCost === 0) return true',
      'if (earlierCost >= 0) return true',
    ],
    inBursts,
  ),
  mutant(
    'X2404',
    'an ask awaits no confirmation',
    [
      'limiter/relay/agreement.ts',
      'if (!this.contacts.isConfirmed(number)) return false',
      'if (number === Infinity) return false',
    ],
    inBursts,
  ),
  mutant(
    'X2406',
    'a newcomer decides before it has the takes of the others',
    ['limiter/relay/arrival.ts', '  holdsCallers = true', '  holdsCallers = false'],
    inBursts,
  ),
]
