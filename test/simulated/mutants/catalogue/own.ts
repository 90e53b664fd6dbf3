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
]
