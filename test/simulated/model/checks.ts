/** What run.ts searches: each model in its settings, with all rules, and then without each rule. */
import { readFileSync } from 'node:fs'
import type { Definitions } from './spin.ts'

type Invariant = 'B3' | 'B12' | 'C12' | 'U1' | 'U8' | 'U12' | 'U14'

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
  /** The risks that docs/production/shared-storage.md admits. */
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

const ofOwnership = checksOf('ownership.pml', {
  isLarge: true,
  settings: {
    // `bucketOutage=continue`, and every claimant is a member of the first ensemble.
    continue: { REPLICAS: 2, MEMBERS: 2 },
    stop: { REPLICAS: 3, MEMBERS: 2, STOPS: 1 },
    'no-clocks': { REPLICAS: 3, MEMBERS: 1, HAS_CLOCKS: 0 },
    exits: { REPLICAS: 2, MEMBERS: 2, EXITS: 1 },
    'stop-and-exits': { REPLICAS: 3, MEMBERS: 2, STOPS: 1, EXITS: 1 },
    database: { REPLICAS: 2, MEMBERS: 2, GOES_BACK: 1 },
    'stop-and-database': { REPLICAS: 3, MEMBERS: 1, STOPS: 1, GOES_BACK: 1 },
    dump: { REPLICAS: 2, MEMBERS: 2, GOES_BACK: 1, GETS_DUMP: 1 },
    'stop-and-dump': { REPLICAS: 3, MEMBERS: 1, STOPS: 1, GOES_BACK: 1, GETS_DUMP: 1 },
    standby: { REPLICAS: 2, MEMBERS: 1, HAS_CLOCKS: 0, HAS_STANDBY: 1 },
  },
  admitted: { 'second-owner': [{ REPLICAS: 2, MEMBERS: 1 }, 'U1'] },
  rules: {
    COMPARE_AND_SWAP: ['no-clocks', 'B12'],
    ONLY_OWN_HEAD: ['stop', 'U8'],
    OWN_BEFORE_SERVING: ['continue', 'U1'],
    HOLD: ['stop', 'B3'],
    ONE_VERSION: ['stop', 'B3'],
    WAIT_AFTER_CLOSE: ['stop', 'B3'],
    SESSION_IN_HEAD: ['stop', 'B3'],
    SESSION_IN_LOG: ['continue', 'U1'],
    LEASE: ['continue', 'U1'],
    LEASE_FROM_SENDING: ['stop', 'U8'],
    LEASE_NEEDS_ANSWER: ['stop', 'U8'],
    LEASE_COVERS_SESSION: ['stop', 'U8'],
    STOP_NEEDS_HEAD: ['stop', 'U8'],
    EVERY_ECHO: ['continue', 'U1'],
    LEASE_FROM_PING: ['continue', 'U1'],
    ECHO_NEEDS_LOG: ['continue', 'U1'],
    ECHO_ENDS_HOLD: ['continue', 'U1'],
    ECHO_ENDS_CLAIM: ['continue', 'U1'],
    ECHO_AFTER_DELETION: ['continue', 'U1'],
    ROUND_ENDS_HOLD: ['continue', 'U1'],
    ROUND_ENDS_CLAIM: ['continue', 'U1'],
    MARKER_BEFORE_CLOSE: ['stop', 'U8'],
    WRITE_BEFORE_REOPEN: ['stop', 'U8'],
    WAIT_AFTER_FINAL: ['exits', 'B3'],
    MARKER_BEFORE_FINAL: ['stop-and-exits', 'U8'],
    FINAL_ENDS_LEASE: ['exits', 'U1'],
    FINAL_ENDS_ROUNDS: ['exits', 'U1'],
    FINAL_FOR_ITS_EPOCH: ['exits', 'U1'],
    WRITE_ENDS_FINAL: ['exits', 'U1'],
    VERSION_HAS_ORIGIN: ['database', 'B3'],
    INHERITED_IS_OPEN: ['database', 'U1'],
    ONLY_ANCESTORS: ['stop-and-database', 'U8'],
    DUMP_NEEDS_LEASE: ['stop-and-dump', 'U8'],
    SAVED_BY_HEAD: ['no-clocks', 'B12'],
    SAVED_BY_OWNER: ['no-clocks', 'B12'],
    NEWEST_DATA: ['no-clocks', 'B12'],
    SAVED_BY_ANSWER: ['standby', 'B12'],
    CANCEL_IS_NO_ANSWER: ['standby', 'B12'],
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
    'leases-beside-an-older-peer': { OLDER: 2 },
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
    NONE_BESIDE_OLDER: ['leases-beside-an-older-peer', 'C12'],
    NO_PROMISE_TO_OLDER: ['leases-beside-an-older-peer', 'C12'],
  },
})

export const checks: readonly Check[] = [...ofOwnership, ...ofPair, ...ofReadLeases]

/** Longer logs, which take minutes. */
export const deepChecks: readonly Check[] = ofPair
  .filter(({ name }) => ['pair', 'lost-head', 'copied-head'].includes(name))
  .map((one) => ({
    ...one,
    isLarge: true,
    definitions: { ...one.definitions, ENTRIES: Number(one.definitions['ENTRIES'] ?? 2) + 1 },
  }))
