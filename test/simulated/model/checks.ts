/** What run.ts searches: each model in its settings, with all rules, and then without each rule. */
import { readFileSync } from 'node:fs'
import type { Definitions } from './spin.ts'

type Invariant =
  | 'B12'
  | 'C12'
  | 'L1'
  | 'L2'
  | 'L3'
  | 'L8'
  | 'L9'
  | 'U1'
  | 'U8'
  | 'U12'
  | 'U14'
  | 'U22'

export interface Check {
  readonly model: URL
  readonly name: string
  readonly title: string
  readonly definitions: Definitions
  readonly violates: Invariant | null
  /** True if the model has millions of states. */
  readonly isLarge: boolean
}

interface Model<Setting extends string> {
  readonly isLarge: boolean
  /** All invariants hold in these. */
  readonly settings: Record<Setting, Definitions>
  /** The risks that docs/guarantees.md admits. */
  readonly admitted: Record<string, readonly [Definitions, Invariant]>
  /** For each rule: a setting that needs it, and the invariant that breaks first without it. */
  readonly rules: Record<string, readonly [NoInfer<Setting>, Invariant]>
}

/** Takes the rules from the model's file, so that none of them goes unchecked. */
function checksOf<Setting extends string>(
  file: string,
  { isLarge, settings, admitted, rules }: Model<Setting>,
): Check[] {
  const model = new URL(file, import.meta.url)
  const declared = /^mtype = \{(.*?)\}/ms.exec(readFileSync(model, 'utf8'))?.[1]?.match(/\w+/g)
  if (declared?.join() !== Object.keys(rules).join())
    throw new Error(`${file} and checks.ts must list the same rules, in the same order`)
  const check = (name: string, definitions: Definitions, violates: Invariant | null): Check => ({
    ...{ model, name, definitions, violates, isLarge },
    title: name in rules ? `without ${name}` : name,
  })
  return [
    ...Object.entries<Definitions>(settings).map(([name, given]) => check(name, given, null)),
    ...Object.entries(admitted).map(([name, [given, violates]]) => check(name, given, violates)),
    ...Object.entries(rules).map(([name, [setting, violates]]) =>
      check(name, { ...settings[setting], WITHOUT: name }, violates),
    ),
  ]
}

const ofCommits = checksOf('commits.pml', {
  isLarge: true,
  settings: {
    bucket: { PLACE: 'BUCKET' },
    'bucket-and-older-copies': { PLACE: 'BUCKET', HAS_COPIES: 1 },
    'bucket-and-closing': { PLACE: 'BUCKET', CLOSES: 1 },
    database: { PLACE: 'DATABASE', HAS_COPIES: 1, CLOSES: 1 },
    standby: { PLACE: 'STANDBY' },
  },
  admitted: {},
  rules: {
    SAVE_BEFORE_COMMIT: ['database', 'B12'],
    QUORUM_FIRST: ['standby', 'B12'],
    OWN_VERSION: ['database', 'B12'],
    NOT_WHEN_CLOSED: ['database', 'B12'],
    ATOMIC_APPEND: ['database', 'B12'],
    GET_AFTER_PUT: ['bucket', 'B12'],
    SAVED_BY_ANSWER: ['standby', 'B12'],
    CANCEL_IS_NO_ANSWER: ['standby', 'B12'],
    TAIL_IS_DATA: ['database', 'B12'],
    TAIL_FROM_END: ['bucket', 'B12'],
    NEWEST_RUN: ['bucket', 'B12'],
    COMPARE_AND_SWAP: ['database', 'B12'],
    LIST_AFTER_CLAIM: ['database', 'B12'],
    NEWEST_DATA: ['database', 'B12'],
    OLDER_COPY_YIELDS: ['database', 'B12'],
    BY_PAGE: ['database', 'B12'],
    EPOCH_RISES: ['bucket', 'B12'],
    HISTORY_FIRST: ['database', 'B12'],
    END_AFTER_HISTORY: ['database', 'B12'],
    HISTORY_IN_HEAD: ['bucket', 'B12'],
    DISPLACED_ENDS_SESSIONS: ['database', 'B12'],
  },
})

/** In ticks. It outlasts a hold and a session, so that a second successor can come before it has ended. */
const GRACE = 3

const ofOwnership = checksOf('ownership.pml', {
  isLarge: true,
  settings: {
    takeover: {},
    closing: { CLOSERS: 7, HAS_LONG_SESSION: 1 },
    grace: { GRACE },
    'grace-and-closing': { GRACE, CLOSERS: 2 },
    restart: { EVENT: 'RESTART', HAS_LONG_SESSION: 1 },
    'going-back': { EVENT: 'GOES_BACK', LOSES_HEAD: 1 },
    'grace-and-going-back': { EVENT: 'GOES_BACK', GRACE, ENSEMBLES: 2 },
    'grace-and-restart': { EVENT: 'RESTART', GRACE, ENSEMBLES: 2 },
    dump: { EVENT: 'DUMP' },
    upgrade: { EVENT: 'UPGRADE', HAS_LONG_SESSION: 1, ENSEMBLES: 2 },
  },
  admitted: {
    'lock-lost-in-grace': [{ EVENT: 'GOES_BACK', LOSES_HEAD: 1, GRACE, ENSEMBLES: 2 }, 'U1'],
    'lock-lost-with-head': [{ EVENT: 'GOES_BACK', LOSES_HEAD: 1, IS_EMPTY: 1 }, 'U1'],
  },
  rules: {
    ONLY_OWN_HEAD: ['takeover', 'B12'],
    OWN_BEFORE_SERVING: ['takeover', 'U8'],
    HOLD: ['takeover', 'U8'],
    ONE_VERSION: ['takeover', 'U8'],
    LEASE: ['takeover', 'U8'],
    LEASE_FROM_SENDING: ['takeover', 'U8'],
    LEASE_NEEDS_ANSWER: ['takeover', 'U8'],
    KEEPS_SESSIONS: ['takeover', 'U1'],
    MARKER_BEFORE_CLOSE: ['closing', 'U1'],
    WRITE_BEFORE_REOPEN: ['closing', 'U1'],
    WAIT_AFTER_CLOSE: ['closing', 'U1'],
    OUTWAIT_AGAIN: ['takeover', 'U1'],
    SESSION_IN_HEAD: ['closing', 'U1'],
    LEASE_COVERS_SESSION: ['upgrade', 'U1'],
    GRACE_ONLY_SESSIONS: ['grace', 'U8'],
    GRACE_NEEDS_ANSWER: ['grace', 'U1'],
    GRACE_ENDS_AT_SENDING: ['grace', 'U1'],
    EXPIRY_AFTER_GRACE: ['grace', 'U1'],
    DUTY_IN_HEAD: ['grace', 'U1'],
    DUTY_OUTLASTS_LEADER: ['grace', 'U1'],
    DUTY_IN_CLOSED_HEAD: ['grace-and-closing', 'U1'],
    WAIT_ADDS_GRACE: ['grace-and-closing', 'U1'],
    VERSION_HAS_ORIGIN: ['restart', 'U8'],
    INHERITED_IS_OPEN: ['going-back', 'U1'],
    INHERITED_OUTWAITS: ['going-back', 'U1'],
    INHERITED_ADDS_GRACE: ['grace-and-going-back', 'U1'],
    INHERITED_STAYS: ['going-back', 'U1'],
    INHERITED_CLAIM_LAPSES: ['restart', 'U1'],
    HOLD_NEEDS_DATA: ['going-back', 'U1'],
    NO_HOLD_OUTWAITS: ['upgrade', 'U1'],
    ONLY_ANCESTORS: ['going-back', 'U8'],
    DUMP_NEEDS_LEASE: ['dump', 'U8'],
  },
})

const ofPair = checksOf('pair.pml', {
  isLarge: false,
  settings: {
    pair: { SWAPS_LAG: 1 },
    'three-voters': { PEERS: 3, FIRST_VOTERS: 7, ENTRIES: 1 },
    'lost-head': { EVENT: 'LOST' },
    'copied-head': { EVENT: 'COPIED', HAS_ALIAS: 1, ENTRIES: 1 },
    'head-set-back': { EVENT: 'SET_BACK', CHECKS_LOGS: 0, ENTRIES: 1 },
    relay: { RELAYS: 1 },
    'relay-on-a-copy': { RELAYS: 1, EVENT: 'COPIED', ENTRIES: 1 },
  },
  admitted: { 'second-vote': [{ EVENT: 'SET_BACK' }, 'U12'] },
  rules: {
    VOTE_BY_SWAP: ['pair', 'U12'],
    ONE_HOLDER: ['pair', 'U12'],
    RECORD_RISES: ['pair', 'U12'],
    RECORD_STAYS: ['pair', 'U12'],
    BOTH_VERSIONS: ['pair', 'U12'],
    ONLY_ITS_VERSIONS: ['pair', 'U12'],
    ONLY_PAIRS: ['three-voters', 'U12'],
    NEW_NONCE: ['lost-head', 'U12'],
    ID_HAS_ORIGIN: ['copied-head', 'U12'],
    ALIAS_BY_WRITE: ['copied-head', 'U12'],
    ALIAS_IN_OWN_HEAD: ['copied-head', 'U12'],
    ONE_LEADER: ['head-set-back', 'U14'],
    RELAY_SAME_HEAD: ['relay-on-a-copy', 'U12'],
    RELAY_IF_FREE: ['relay', 'U12'],
  },
})

const ofReadLeases = checksOf('read-leases.pml', {
  isLarge: true,
  settings: {
    leases: {},
    'leases-and-two-elections': { ELECTIONS: 2, READERS: 4 },
    'leases-and-a-restart': { MISHAP: 'RESTART' },
    'leases-and-drift': { MISHAP: 'DRIFT' },
    'leases-and-sleep': { MISHAP: 'SLEEP' },
    'leases-and-a-closed-head': { MISHAP: 'CLOSE', ELECTIONS: 0 },
    'leases-of-a-pair': { FIRST_VOTERS: 3 },
    'leases-of-a-pair-that-ends': { FIRST_VOTERS: 3, NEXT_VOTERS: 2, ENTRIES: 2, READERS: 1 },
    'leases-and-new-voters': { FIRST_VOTERS: 1, NEXT_VOTERS: 2, ENTRIES: 2 },
  },
  admitted: {},
  rules: {
    PENDING_WRITES: ['leases', 'C12'],
    QUORUM_NOTES: ['leases', 'C12'],
    FROM_REQUEST: ['leases', 'C12'],
    RECEIVE_FIRST: ['leases', 'C12'],
    MARGIN: ['leases-and-drift', 'C12'],
    WALL_CLOCK: ['leases-and-sleep', 'C12'],
    COMMIT_WAITS: ['leases', 'C12'],
    EARLY_COMMIT_WAITS: ['leases', 'C12'],
    OUTLASTS_LINK: ['leases', 'C12'],
    DROP_ON_LEAVING: ['leases', 'C12'],
    DROP_ON_VOTERS: ['leases-and-new-voters', 'C12'],
    NEW_LEADER_WAITS: ['leases', 'C12'],
    OWN_NOTES: ['leases-of-a-pair', 'C12'],
    RESTART_NOTES_ALL: ['leases-and-a-restart', 'C12'],
    JOINED_AFTER_QUORUM: ['leases', 'C12'],
    CLOSE_WAITS: ['leases-and-a-closed-head', 'C12'],
  },
})

const ofIdentity = checksOf('identity.pml', {
  isLarge: false,
  settings: { 'copied-bucket': {}, 'copied-database': { IS_DATABASE: 1 } },
  admitted: {
    'bucket-at-the-same-url': [{ HAS_SAME_ROUTE: 1 }, 'U22'],
    'database-at-the-same-url': [{ IS_DATABASE: 1, HAS_SAME_ROUTE: 1 }, 'U22'],
  },
  rules: {
    SAME_SECRET: ['copied-bucket', 'U22'],
    SAME_SCHEMA: ['copied-database', 'U22'],
    NOT_MOVED_AWAY: ['copied-bucket', 'U22'],
    ADOPTION_HAS_ROUTE: ['copied-database', 'U22'],
    FRESH_WRITE: ['copied-bucket', 'U22'],
    NEXT_WRITE: ['copied-bucket', 'U22'],
    CLAIM_DROPS_MEMBERS: ['copied-bucket', 'U22'],
    LOCKED_OUT_SAME_ROUTE: ['copied-database', 'U22'],
    WAIT_FOR_HEAD: ['copied-bucket', 'U22'],
  },
})

const ofFirstStart = checksOf('first-start.pml', {
  isLarge: false,
  settings: {
    'dropped-table': { EVENT: 'DROP' },
    'recreated-server': { EVENT: 'RECREATE' },
    'switched-server': { EVENT: 'SWITCH' },
    'dropped-table-with-evidence': { EVENT: 'DROP', TRUSTS_UNUSED: 1 },
    'recreated-server-with-evidence': { EVENT: 'RECREATE', TRUSTS_UNUSED: 1 },
  },
  admitted: {},
  rules: {
    HOLD_WITHOUT_CONNECTION: ['dropped-table', 'U8'],
    HOLD_ON_UNUSED_SERVER: ['switched-server', 'U8'],
  },
})

const ofLocks = checksOf('locks.pml', {
  isLarge: true,
  settings: {
    locks: { ELECTIONS: 1, RESTARTS: 1, WRITES: 1 },
    'locks-of-one-peer': { FIRST_VOTERS: 1, ELECTIONS: 2, RESTARTS: 2, REVOKES: 1, WRITES: 1 },
    'locks-of-a-pair': { FIRST_VOTERS: 3, NEXT_VOTERS: 1, HAS_VOTE: 1, ELECTIONS: 2, RESTARTS: 1 },
    'locks-and-a-takeover': {
      FIRST_VOTERS: 3,
      NEXT_VOTERS: 1,
      HAS_VOTE: 1,
      HAS_TAKEOVER: 1,
      WRITES: 1,
    },
    'locks-and-new-voters': { FIRST_VOTERS: 1, NEXT_VOTERS: 6, ELECTIONS: 2, RESTARTS: 1 },
    'locks-and-the-switch': { FIRST_VOTERS: 3, HAS_OLD_CLIENT: 1, RESTARTS: 1 },
  },
  admitted: {},
  rules: {
    QUORUM_HAS_IT: ['locks', 'L1'],
    NO_CASTING_VOTE: ['locks-of-a-pair', 'L1'],
    STORAGE_LEASE: ['locks-and-a-takeover', 'L2'],
    NEWEST_TABLE: ['locks', 'L1'],
    BLANK_QUORUM: ['locks', 'L1'],
    OWN_ENSEMBLE: ['locks-and-a-takeover', 'L1'],
    TABLE_BEFORE_PAGES: ['locks-and-new-voters', 'L1'],
    DOUBT: ['locks-of-one-peer', 'L1'],
    DOUBT_WAITS: ['locks-of-one-peer', 'L1'],
    TABLE_LEASE: ['locks-of-one-peer', 'L1'],
    LEASE_FROM_SEND: ['locks-of-one-peer', 'L1'],
    GENERATIONS: ['locks-of-one-peer', 'L1'],
    RECORDS_BLOCK: ['locks-of-one-peer', 'L1'],
    NOTE_REVOCATION: ['locks-of-one-peer', 'L9'],
    RELEASE_WAITS: ['locks-of-one-peer', 'L8'],
    MISSED_WRITES_WAIT: ['locks-of-one-peer', 'L8'],
    MISSED_CLAIMS_FAIL: ['locks-of-one-peer', 'L9'],
    SEALED_FOLDER: ['locks-and-the-switch', 'L1'],
    ZNODES_FIRST: ['locks-and-the-switch', 'L1'],
    TOKENS_ABOVE_ZXIDS: ['locks-and-the-switch', 'L3'],
  },
})

export const checks: readonly Check[] = [
  ...ofCommits,
  ...ofOwnership,
  ...ofPair,
  ...ofReadLeases,
  ...ofIdentity,
  ...ofFirstStart,
  ...ofLocks,
]

/** Longer logs, which take minutes. */
export const deepChecks: readonly Check[] = ofPair
  .filter(({ name }) => ['pair', 'lost-head', 'copied-head'].includes(name))
  .map((one) => ({
    ...one,
    isLarge: true,
    definitions: { ...one.definitions, ENTRIES: Number(one.definitions['ENTRIES'] ?? 2) + 1 },
  }))
