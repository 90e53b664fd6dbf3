/** One mutant for each invariant of backups and of shared storage. */
import { failing, type Mutant } from '../mutant.ts'

export const sharedStorageMutants: readonly Mutant[] = [
  {
    id: 'X1100',
    bug: 'the head closes before the last writes are uploaded',
    expects: ['B1'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/tenure.ts',
        from: '(chain?.end.last ?? 0) >= marker.zxid',
        to: 'true',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'an orderly stop loses nothing'),
  },
  {
    id: 'X1102',
    bug: 'a survivor beats a newer chain',
    expects: ['B2'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/head/own-data.ts',
        from: 'head.chain.end.last - closedAt) > 0',
        to: '0) > 0',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'the chain beats a survivor'),
  },
  {
    id: 'X1105',
    bug: 'an open head is claimed without the hold',
    expects: ['B3'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim.ts',
        from: 'Math.max(headHoldMs, sessionsMs)',
        to: 'sessionsMs',
      },
    ],
    found: failing(
      'test/simulated/formation/archive/rules',
      'does not begin while the first reaches the bucket',
    ),
  },
  {
    id: 'X1107',
    bug: 'a restore after a crash skips no epochs',
    expects: ['B4'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/head/own-data.ts',
        from: '(head.isClosed ? 1 : epochsSkippedAfterCrash)',
        to: '1',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'wait for the hold, and skip epochs'),
  },
  {
    id: 'X1109',
    bug: 'chains without a head pass for an empty bucket',
    expects: ['B5'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim.ts',
        from: "if (head === null && reading.hasChains) return { type: 'head-missing' }",
        to: '',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'whose head was deleted'),
  },
  {
    id: 'X1111',
    bug: 'only the leader that has read the head stops',
    expects: ['B6'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/tenure.ts',
        from: 'if (head !== null && !isPaused) marker.propose(closedMarkerOf(data, head))',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'also under its next leader'),
  },
  {
    id: 'X1113',
    bug: 'pods that crash block a restore',
    expects: ['B7'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/lone-start.ts',
        from: 'return last === null &&',
        to: "return (last === null || 'failure' in last.result) &&",
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'let one new replica restore'),
  },
  {
    id: 'X1120',
    bug: 'corrupt stores wait beside their chain',
    expects: ['B8'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/hold.ts',
        from: 'this.#restorerAmong(replicas)',
        to: 'undefined',
      },
    ],
    found: failing('test/simulated/formation/archive/rules', 'are replaced by the chain'),
  },
  {
    id: 'X1124',
    bug: 'one replica waits for others',
    expects: ['B9'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/lone-start.ts',
        from: 'trying.length === 0 || ',
        to: '',
      },
    ],
    found: failing(
      'test/simulated/formation/archive/waits',
      'with one replica after an orderly stop',
    ),
  },
  {
    id: 'X1137',
    bug: 'an owner without secrets keeps others out',
    expects: ['B10'],
    edits: [
      {
        file: 'packages/core/src/formation/identity/identity.ts',
        from: 'recorded.length === 0 || ',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/archive/strangers', 'does not wait if it'),
  },
  {
    id: 'X1139',
    bug: 'a drill claims the head',
    expects: ['B11'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim.ts',
        from: "origin === 'file' &&",
        to: 'false &&',
      },
    ],
    found: failing('test/simulated/formation/archive/strangers', 'stays out for good'),
  },
  {
    id: 'X1609',
    bug: 'a claimant ignores the tail',
    expects: ['B12'],
    edits: [
      {
        file: 'packages/storage/src/archive/archive.ts',
        from: 'if (run === undefined) return reading',
        to: 'if (tail.length >= 0) return reading',
      },
    ],
    found: failing('test/simulated/formation/registry/saves', 'right after its answer'),
  },
  {
    id: 'X1662',
    bug: 'a leader without the bucket stays',
    expects: ['B14'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/saving/relief.ts',
        from: 'zab.handOver(from)',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/registry/waits', 'hands over to the voter'),
  },
  {
    id: 'X1604',
    bug: 'a commit does not wait for the archive',
    expects: ['B15'],
    edits: [
      {
        file: 'packages/core/src/zab/broadcast.ts',
        from: 'unsaved?.limit ?? Infinity',
        to: 'Infinity',
      },
    ],
    found: failing('test/simulated/formation/registry/saves', 'is invisible meanwhile'),
  },
  {
    id: 'X1608',
    bug: 'a leader appends what only it has',
    expects: ['B16'],
    edits: [
      {
        file: 'packages/core/src/zab/broadcast.ts',
        from: 'Math.max(unsaved.quorumUpTo, quorumPosition)',
        to: 'this.#state.history.end.last',
      },
    ],
    found: failing('test/simulated/formation/registry/saves', 'only the leader has'),
  },
  {
    id: 'X1400',
    bug: 'a leader serves without a lease',
    expects: ['U1'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/pauses.ts',
        from: 'lease?.isHeld === false',
        to: 'false',
      },
    ],
    found: failing('test/simulated/formation/registry/lease', 'and say why'),
  },
  {
    id: 'X1409',
    bug: 'a silent member is removed while the head names it',
    expects: ['U2'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/policy.ts',
        from: 'if (isNamed === true) return null',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/registry/lease', 'although they restart'),
  },
  {
    id: 'X1411',
    bug: 'whoever answers at a listed address is introduced',
    expects: ['U3'],
    edits: [
      {
        file: 'packages/core/src/formation/discovery/discovered-peers.ts',
        from: 'this.hasRegistry && !this.#isNamed',
        to: 'false && !this.#isNamed',
      },
    ],
    found: failing('test/simulated/formation/registry/discovery', 'a stale entry'),
  },
  {
    id: 'X1418',
    bug: 'an expired address that answers is dropped',
    expects: ['U4'],
    edits: [
      {
        file: 'packages/core/src/formation/discovery/discovered-peers.ts',
        from: '[...registered, ...answering]',
        to: 'registered',
      },
    ],
    found: failing('test/simulated/formation/registry/discovery', 'still counts'),
  },
  {
    id: 'X1421',
    bug: 'a replica that nobody reaches claims',
    expects: ['U5'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/lone-start.ts',
        from: 'trying.length === 0',
        to: 'true',
      },
    ],
    found: failing('test/simulated/formation/registry/discovery', 'nobody can reach'),
  },
  {
    id: 'X1424',
    bug: 'an ensemble that never served replaces the owner',
    expects: ['U6'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/lineage.ts',
        from: 'a.ownership.leaseMs === 0 && b.ownership.leaseMs > 0',
        to: 'false',
      },
    ],
    found: failing('test/simulated/formation/registry/discovery', 'was recovered from that'),
  },
  {
    id: 'X1653',
    bug: "a restart resets a survivor's hold",
    expects: ['U9'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/hold.ts',
        from: 'applicant.unchangedMs',
        to: '0',
      },
    ],
    found: failing('test/simulated/formation/registry/waits', 'outlasts its restarts'),
  },
  {
    id: 'X1658',
    bug: 'an unreached member keeps the head open',
    expects: ['U10'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/reconciler.ts',
        from: 'if (isUnreached(one)) return false',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/registry/waits', 'leaves the service'),
  },
  {
    id: 'X1667',
    bug: 'a taken prefix causes no warning',
    expects: ['U11'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/cautions.ts',
        from: 'state.output.add(takenPrefixWarning(options.label))',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/registry/cautions', 'an emptied prefix'),
  },
  {
    id: 'X1900',
    bug: 'VOTE_BY_SWAP: a vote counts before the head has it',
    expects: ['U12'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/pair/casting-vote.ts',
        from: '    access.write({ ...head',
        to: '    configurations.hold(vote)\n    access.write({ ...head',
      },
    ],
    found: failing('test/simulated/formation/registry/pair', 'the first request arrives last'),
  },
  {
    id: 'X1907',
    bug: 'NEW_NONCE: a new head has the id of the deleted one',
    expects: ['U13'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/renewed-head.ts',
        from: 'nonce: random.identifier()',
        to: 'nonce: ensembleId',
      },
    ],
    found: failing('test/simulated/formation/registry/pair', 'an emptied bucket'),
  },
  {
    id: 'X1911',
    bug: 'ONE_LEADER: two leaders of one epoch take turns at the head',
    expects: ['U14'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/tenure.ts',
        from: ' || this.#isRivals(head)',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/registry/pair', 'no lasting second owner'),
  },
  {
    id: 'X1610',
    bug: 'a successor ends the sessions at once',
    expects: ['U15'],
    edits: [
      {
        file: 'packages/storage/src/backup/restored-store.ts',
        from: 'marker?.graceMs === undefined',
        to: 'true',
      },
    ],
    found: failing('test/simulated/formation/registry/saves', 'keep their ephemerals'),
  },
  {
    id: 'X2000',
    bug: 'a missing head is claimed at once',
    expects: ['U16'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim.ts',
        from: 'watch.missingMs < this.#doubtMsOf(data)',
        to: 'false',
      },
    ],
    found: failing('test/simulated/formation/registry/database', 'gets no second service'),
  },
  {
    id: 'X2706',
    bug: 'a voter that would ask late tolerates a failure',
    expects: ['U17'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/archiver.ts',
        from: 'isLate: votes.isLate',
        to: 'isLate: false',
      },
    ],
    found: failing('test/simulated/formation/life/failover', 'would ask late'),
  },
  {
    id: 'X2700',
    bug: 'a leader that has stalled asks first',
    expects: ['U18'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/pair/casting-vote.ts',
        from: '(isLate ? afterStallMs : 0)',
        to: '0',
      },
    ],
    found: failing('test/simulated/formation/life/failover', 'wakes for a moment'),
  },
  {
    id: 'X2711',
    bug: 'RELAY_SAME_HEAD: a relay takes the vote from any head',
    expects: ['U19'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/pair/vote-relay.ts',
        from: ' || headIdOf(pairing, options.origin) !== vote.headId',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/life/failover', 'gets no vote from a copy'),
  },
  {
    id: 'X2721',
    bug: 'a relay claims without a hold',
    expects: ['U20'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim-relay.ts',
        from: 'if (claim.blockerOf({ data, ensembleId: 0, ...terms }) !== null) return',
        to: '',
      },
    ],
    found: failing('test/simulated/formation/life/failover', 'while the other replica renews'),
  },
  {
    id: 'X2080',
    bug: 'another secret restores the data',
    expects: ['U22'],
    edits: [
      {
        file: 'packages/core/src/formation/archive/ownership/claim.ts',
        from: 'if (difference !== null) return',
        to: 'if (false) return',
      },
    ],
    found: failing(
      'test/simulated/formation/registry/identity',
      'leaves a stopped service its data',
    ),
  },
]
