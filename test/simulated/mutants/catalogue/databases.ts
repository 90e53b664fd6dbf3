/** Mutants of the rules for a database, which goes back in time and is copied. */
import { mutantsOf, type Row } from './registry.ts'

const archive = 'core/src/formation/archive'

const bugs = [
  [
    'a missing head is claimed at once',
    `${archive}/ownership/claim`,
    'watch.missingMs < this.#doubtMsOf(data)',
    'false',
    'gets no second service',
  ],
  [
    'an inherited head is claimed as if it were closed',
    `${archive}/ownership/claim`,
    'isInherited && unchangedMs <',
    'false && unchangedMs <',
    'closed head of an ancestor',
  ],
  [
    'a replica starts beside the original',
    `${archive}/ownership/claim`,
    'reading.withheld?.isServed === true',
    'false',
    'neither joins nor starts',
  ],
  [
    'the owner yields to its ancestor',
    `${archive}/ownership/tenure`,
    'options.isDatabase && hasForgotten(head, data)',
    'false',
    'closed head of an ancestor',
  ],
  [
    'a head names an upload that is lost',
    `${archive}/archiver`,
    'options.isDatabase && !isContinuous',
    'false',
    'loses an upload',
  ],
  [
    'an inherited head gives the casting vote',
    'storage/src/archive/archive',
    ', pairing: undefined',
    '',
    'forgets the casting vote',
  ],
  [
    'an inherited head names its members',
    'storage/src/archive/archive',
    'this.place.database?.isMoveTarget === true',
    'true',
    'neither joins nor starts',
  ],
  [
    'an inherited entry names its replica',
    'storage/src/archive/registry',
    'this.#inherited.has(key)',
    'false',
    'neither joins nor starts',
  ],
  [
    'a replica joins by a follower that fails',
    'core/src/formation/identity/identity',
    'served.filter(({ id, leader }) => id === leader)',
    'served.filter(({ id, leader }) => id !== leader)',
    'does not join at the same URL',
  ],
] as const

const takeoverBugs = [
  [
    'a dump of another service stops the owner for good',
    `${archive}/ownership/tenure`,
    'this.#overwrite.isDump(head, this.#isDisplaced)',
    'false',
    'gives way to the ensemble',
  ],
  [
    'a dump is replaced without a wait for its owner',
    `${archive}/ownership/overwrite`,
    'dump.sinceMs + overdueMs',
    'dump.sinceMs',
    'gives way to the ensemble',
  ],
  [
    'an ensemble that was displaced replaces a head after a restart',
    `${archive}/ownership/overwrite`,
    'this.#isOwner && !isDisplaced && lease?.isHeld !== false',
    'true',
    'even after a further restart',
  ],
  [
    'a leader without a lease replaces a dump',
    `${archive}/ownership/overwrite`,
    ' && lease?.isHeld !== false',
    '',
    'if the lease had ended',
  ],
  [
    'a replaced owner takes the head back from its ancestor',
    `${archive}/head/own-data`,
    'isAncestors && !head.lineage.includes(ensembleId)',
    'isAncestors',
    'has replaced the owner in order',
  ],
  [
    'a later dump of production stops its copy',
    `${archive}/ownership/tenure`,
    ' || (isDump && claim.isOtherBranch(head, data))',
    '',
    'has begun from an earlier dump',
  ],
  [
    'an ensemble takes its successor for a dump',
    `${archive}/ownership/claim`,
    '!isInLine && lacksSecretOf(',
    'lacksSecretOf(',
    'a successor with a new secret',
  ],
] as const

const saveBugs = [
  [
    'a head that is only visible confirms a save',
    `${archive}/ownership/tenure`,
    'if (access.isAcknowledged) this.#noteNamed',
    'if (true) this.#noteNamed',
    'its standby lacks',
  ],
  [
    'a head that is only visible waits for the next renewal',
    `${archive}/ownership/tenure`,
    'this.#mustName(head, chain) || !access.isAcknowledged',
    'this.#mustName(head, chain)',
    'whose standby returns',
  ],
] as const

const fragmentsBug: Row = [
  'U16',
  'a replica with data claims a table that the leader is repairing',
  `${archive}/ownership/claim`,
  'head === null && reading.hasChains',
  'head === null && reading.hasChains && data.marker === null',
  'emptied-database',
  'out while the leader uploads a slow snapshot',
]

function rowsOf(
  invariant: 'U16' | 'B12',
  all: readonly (readonly [bug: string, file: string, from: string, to: string, test: string])[],
): Row[] {
  return all.map(([bug, file, from, to, test]) => [
    invariant,
    bug,
    file,
    from,
    to,
    'database',
    test,
  ])
}

export const databaseMutants = [
  ...mutantsOf(rowsOf('U16', bugs), 2000),
  ...mutantsOf(rowsOf('B12', saveBugs), 2040),
  ...mutantsOf(rowsOf('U16', takeoverBugs), 2050),
  ...mutantsOf([fragmentsBug], 2070),
]
