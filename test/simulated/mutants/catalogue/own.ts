/** Mutants of rules that only Conclave has. */
import { failing, scenario, swarm, type Mutant } from '../mutant.ts'

const zab = 'packages/core/src/zab'
const core = 'packages/core/src'

export const ownMutants: readonly Mutant[] = [
  {
    id: 'X01',
    bug: 'a peer without memory counts as soon as it joins',
    origin: 'Z19',
    expects: ['Z19', 'Z9', 'Z1', 'D1'],
    edits: [
      {
        file: `${zab}/leading.ts`,
        from: 'const counts = this.#discovery.counts(info)',
        to: 'const counts = true',
      },
    ],
    found: scenario('lost-leaders'),
  },
  {
    id: 'X02',
    bug: 'a peer without memory counts without a round that confirms the epoch',
    origin: 'Z19',
    expects: ['Z19', 'Z9', 'Z1', 'Z2', 'D1'],
    edits: [
      {
        file: `${zab}/leading.ts`,
        from: 'if (!learner.counts && this.#heartbeat.confirmedRound < learner.joinRound) return',
        to: '',
      },
    ],
    found: scenario('lost-leaders'),
  },
  {
    id: 'X03',
    bug: 'an epoch that was promised to one leader is promised to another',
    origin: 'Z2',
    expects: ['Z2', 'Z1'],
    mask: 'the leader refuses a learner that has promised its epoch to another leader',
    edits: [
      {
        file: `${zab}/following.ts`,
        from: 'if (epoch === state.acceptedEpoch && state.acceptedLeader !== this.leader) {',
        to: 'if (false) {',
      },
      {
        file: `${zab}/discovery.ts`,
        from: 'if (acceptedEpoch === this.#epoch && acceptedLeader === this.#state.id) return null',
        to: 'if (acceptedEpoch === this.#epoch) return null',
      },
    ],
    found: scenario('power-at-promises'),
  },
  {
    id: 'X04',
    bug: 'a checkpoint has pages that are not durable in the log',
    origin: 'ZOOKEEPER-4837',
    expects: ['D2', 'Z17'],
    edits: [
      {
        file: `${zab}/checkpoints.ts`,
        from: 'if (!state.applyOnlyDurable || state.machine.end.last > state.history.durable.last) return',
        to: 'if (!state.applyOnlyDurable) return',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X05',
    bug: 'two logs that differ within an epoch are considered equal',
    origin: 'Z13',
    expects: ['Z13', 'Z5', 'V1'],
    edits: [
      {
        file: `${zab}/sync-plan.ts`,
        from: 'return common.last === learnerEnd.last\n    ? {',
        to: 'return common.last <= learnerEnd.last\n    ? {',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X06',
    bug: 'an expiry that waited for a page ignores a heartbeat that arrived meanwhile',
    origin: 'S4',
    expects: ['S4', 'S8'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (session?.isClosing !== false || !this.#expiry.isOver(work.session)) return null',
        to: 'if (session?.isClosing !== false) return null',
      },
    ],
    found: scenario('returning-sessions', 40),
  },
  {
    id: 'X07',
    bug: 'an expiry that does not fit into its page is proposed with the next one',
    origin: 'S4',
    expects: ['S4', 'S8'],
    edits: [
      {
        file: `${core}/leader/paginate.ts`,
        from: '&& txns.length > 0 && !isExpiry(txn)) {',
        to: '&& txns.length > 0) {',
      },
    ],
    found: scenario('returning-sessions', 40),
  },
  {
    id: 'X08',
    bug: 'session heartbeats are acknowledged without a quorum round',
    origin: 'S8',
    expects: ['S8'],
    edits: [
      {
        file: `${core}/leader/session-expiry.ts`,
        from: 'return this.#byPeer.get(peer)?.acknowledged ?? 0',
        to: 'return this.#byPeer.get(peer)?.lastNumber ?? 0',
      },
    ],
    found: failing('packages/core/test/leader/session-expiry', 'S8: a list is acknowledged only'),
  },
  {
    id: 'X09',
    bug: 'a late acknowledgement revives a session whose expiry may already be proposed',
    origin: 'S8',
    expects: ['S8'],
    edits: [
      {
        file: `${core}/host/local-deadlines.ts`,
        from: 'resumption.upTo > applied) continue',
        to: 'false) continue',
      },
    ],
    found: failing(
      'packages/core/test/host/local-deadlines',
      'S8: a session stays suspended while',
    ),
  },
  {
    id: 'X10',
    bug: 'a host relies on the whole timeout, without a margin for different clocks',
    origin: 'S8',
    expects: ['S8'],
    edits: [
      {
        file: `${core}/host/local-deadlines.ts`,
        from: 'const leaseFraction = 0.9',
        to: 'const leaseFraction = 1',
      },
    ],
    found: scenario('returning-sessions', 20),
  },
  {
    id: 'X11',
    bug: 'a repeated request is validated again',
    origin: 'R2',
    expects: ['R2'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (forwarded.requestId < next) continue\n      if (forwarded.requestId > next) {',
        to: 'if (forwarded.requestId > next) {',
      },
    ],
    found: failing(
      'packages/core/test/leader/request-processor',
      'R2: a repeated request is ignored',
    ),
  },
  {
    id: 'X12',
    bug: 'a gap between the requests of a session is accepted, and one request is not repeated',
    origin: 'R2',
    expects: ['R2'],
    mask: 'the leader refuses a gap',
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (forwarded.requestId > next) {',
        to: 'if (false) {',
      },
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'session.lastReceived = next\n',
        to: 'session.lastReceived = forwarded.requestId\n',
      },
      {
        file: `${core}/host/forwarded-writes.ts`,
        from: 'if (forwarded !== null) requests.push(forwarded)',
        to: 'if (forwarded !== session.forwarded.first?.forwarded || session.forwarded.size < 2) requests.push(forwarded)',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X13',
    bug: 'new requests are sent before the repeated ones',
    origin: 'R2',
    expects: ['R2', 'C5', 'V3', 'V1'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: '    this.#upstream = { leader, epoch }\n    this.#sendAgain()\n',
        to: '    this.#upstream = { leader, epoch }\n    this.#sendRequests(this.#hosting.sessions.forward())\n    this.#sendAgain()\n',
      },
    ],
    found: failing('test/simulated/differential/resending', 'R2, R4, C1, C5'),
  },
  {
    id: 'X14',
    bug: 'requests to a former leader are not sent again',
    origin: 'R4',
    expects: ['V3', 'R2'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: 'this.#sendRequests(this.#hosting.sessions.unanswered())',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X15',
    bug: 'the first changes of a refused transaction stay among the outstanding changes',
    origin: 'D4',
    expects: ['D4', 'D5'],
    edits: [
      {
        file: `${core}/leader/prepare.ts`,
        from: 'changes.rollBack()',
        to: 'changes.keep()',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X16',
    bug: 'writes whose answers a snapshot skipped are reported as not applied',
    origin: 'C1',
    expects: ['C1'],
    edits: [
      {
        file: `${core}/host/forwarded-writes.ts`,
        from: "this.#failFirst(session, 'RESULT_LOST', 'unknown', detail)",
        to: "this.#failFirst(session, 'RESULT_LOST', 'not-applied', detail)",
      },
    ],
    found: swarm(),
  },
  {
    id: 'X17',
    bug: 'a repeated request for a session creates a second one',
    origin: 'R2',
    expects: ['R2', 'C1'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (this.#sessions.isCreated(password)) return null\n',
        to: '',
      },
    ],
    found: failing(
      'packages/core/test/peer/request-router',
      'a repeated request creates no second session',
    ),
  },
  {
    id: 'X18',
    bug: 'a host keeps a session that is missing in a received snapshot',
    origin: 'S6',
    expects: ['S6', 'S8', 'V3'],
    edits: [
      {
        file: `${core}/host/hosting.ts`,
        from: "      this.end(session, 'expired', 'unknown', detail)\n",
        to: '',
      },
    ],
    found: failing('packages/core/test/state/snapshot-skips', 'S6, C1: if the session is gone'),
  },
  {
    id: 'X19',
    bug: 'watches do not learn of the gap that a received snapshot causes',
    origin: 'W7',
    expects: ['W7'],
    edits: [
      {
        file: `${core}/host/hosting.ts`,
        from: "this.outbox.deliver(session.id, { type: 'watch-gap', watch })",
        to: '',
      },
    ],
    found: failing('packages/core/test/state/snapshot-skips', 'W7: a watch receives a gap'),
  },
  {
    id: 'X20',
    bug: 'a set does not increase the version if its znode was set in the same page',
    origin: 'D3',
    expects: ['D3'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: '    znode.version = nextVersion(znode.version)\n    return znode.version',
        to: '    return nextVersion(znode.version)',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X21',
    bug: 'the leader validates requests by the applied state, without outstanding changes',
    origin: 'ZooKeeper: outstandingChanges',
    expects: ['D5', 'D3', 'Q1'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: 'if (known !== undefined) return known.exists ? known : undefined',
        to: 'if (known !== undefined && this.#undoLog !== null) return known.exists ? known : undefined',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X22',
    bug: 'a leader takes the last applied zxid for the last committed one',
    origin: 'C7',
    expects: ['C7', 'C8'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: 'const upTo = processor.readIndex',
        to: 'const upTo = this.#replica.end.last',
      },
    ],
    found: failing(
      'packages/core/test/host/quorum-reads',
      'C7: the leader answers with its last committed',
    ),
  },
  {
    id: 'X23',
    bug: 'a leader whose disk hangs continues to lead',
    origin: 'V7',
    expects: ['V7', 'V1'],
    edits: [
      {
        file: `${zab}/leading.ts`,
        from: 'if (diskWaitMs > options.timing.diskStallMs) {',
        to: 'if (false) {',
      },
    ],
    found: failing('packages/core/test/zab/heartbeat', 'steps down if its disk has not'),
  },
  {
    id: 'X24',
    bug: 'requests from a host that has lost the session are validated',
    origin: 'S7',
    expects: ['S7'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (session.host !== from || session.hostedSince !== forwarded.hostedSince) continue',
        to: '',
      },
    ],
    found: failing(
      'packages/core/test/leader/request-processor',
      'S7: a request from a peer that is not the current host',
    ),
  },
]
