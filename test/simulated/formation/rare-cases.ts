/** What the random runs of each kind must reach. Runs that pass without meeting these cases prove little. */
import type { RunKind } from './random-runs.ts'

/** From this many seeds on, a case that no run has reached is a failure. */
export const provingSeeds = 500

const ofBucket = ['recover', 'restore', 'set-aside', 'a closed head']
const ofSaves = ['a confirmed write', 'a durable run']

/** Endings, and entries of `World.covered`. Each occurs in about one run of fifty or more often, so chance does not hide it. */
const expected: Record<RunKind, readonly string[]> = {
  faults: ['settled', 'quorum lost', 'a reused number'],
  operations: ['settled', 'crashes took the quorum', 'a reused number'],
  lags: ['settled', 'a reused number'],
  disasters: [
    ...ofBucket,
    ...ofSaves,
    'only corrupt stores',
    'a restore beside crashing pods',
    'restart by a probe',
  ],
  registry: [
    ...ofBucket,
    ...ofSaves,
    'a live session that the successor keeps',
    'a partition under a long session',
    'a casting vote',
    'a casting vote for two versions',
    'a second casting vote',
    'an alias',
    'a copied head',
    'a deleted head',
  ],
  database: [
    ...ofBucket,
    'a casting vote',
    'a database that goes back',
    'an emptied database',
    'a head that the standby lacks',
    'a supplanted dump',
  ],
  life: ['a promised failover', 'a failover that was not promised', 'a casting vote'],
  routes: [
    'a link through the database',
    'both routes at once',
    'a firewall in one direction',
    'a return to direct links',
    'a crash of the database',
    'a casting vote',
    'a deploy',
  ],
}

export function missedCases(
  kind: RunKind,
  seedCount: number,
  reached: readonly string[],
): string[] {
  return seedCount < provingSeeds ? [] : expected[kind].filter((one) => !reached.includes(one))
}
