/** Mutants of the replicated state, and of the events and replies that sessions receive. */
import { scenario, swarm, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const session = 'packages/core/src/session'

export const stateMutants: readonly Mutant[] = [
  {
    id: 'M23',
    bug: 'the log is purged beyond the only snapshot',
    origin: 'ZOOKEEPER-3231',
    expects: ['D2'],
    edits: [
      {
        file: 'packages/core/src/zab/checkpoints.ts',
        from: 'Math.min(this.#written.last, pinned ?? Infinity)',
        to: 'Math.min(this.#state.machine.end.last, pinned ?? Infinity)',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M25',
    bug: 'a snapshot is fuzzy: it has some of the changes that are made while it is written',
    origin: 'ZOOKEEPER-3125, 3145, 3249',
    expects: ['D2', 'W4'],
    edits: [
      {
        file: 'packages/core/src/tree/dirty-set.ts',
        from: 'if (isFrozen && index >= this.#takenCount) this.#frozen[index] = this.#recordOf(item)',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M26',
    bug: 'the sessions in a snapshot are newer than its znodes',
    origin: 'ZOOKEEPER-3144',
    expects: ['S2', 'D2'],
    edits: [
      {
        file: `${core}/tree/dirty-set.ts`,
        from: 'if (isFrozen && index >= this.#takenCount)',
        to: "if (isFrozen && index >= this.#takenCount && 'path' in item)",
      },
    ],
    found: swarm(),
  },
  {
    id: 'M27',
    bug: 'after a restart, the ephemerals of a session are unknown',
    origin: 'ZOOKEEPER-2355',
    expects: ['S2'],
    edits: [
      {
        file: `${core}/state/replica-builder.ts`,
        from: '        this.#sessions.addEphemeral(owner, path)\n',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M28',
    bug: 'the end of a session misses ephemerals that outstanding txns create',
    origin: 'ZOOKEEPER-1367, ClickHouse #65198',
    expects: ['S3', 'S2'],
    edits: [
      {
        file: `${core}/leader/pending-sessions.ts`,
        from: 'for (const path of session.made.keys()) if (!applied.has(path)) yield path',
        to: '',
      },
    ],
    found: scenario('short-sessions', 10),
  },
  {
    id: 'M29',
    bug: 'a new leader expires sessions by a time from before it led',
    expects: ['S4'],
    edits: [
      {
        file: `${core}/leader/session-expiry.ts`,
        from: 'this.#lastTickMs = nowMs\n  }',
        to: 'this.#lastTickMs = nowMs - 60_000\n  }',
      },
      {
        file: `${core}/leader/session-expiry.ts`,
        from: 'Math.min(nowMs - this.#lastTickMs, maxTickMs)',
        to: 'nowMs - this.#lastTickMs',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M30',
    bug: "session heartbeats from followers do not reach the leader's expiry",
    origin: 'ClickHouse #121361',
    expects: ['S4'],
    edits: [
      {
        file: 'packages/core/src/zab/heartbeat.ts',
        from: 'if (pong.proofs !== null) machine.onSessionHeartbeats(learner.peer, pong.proofs)',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M33',
    bug: 'the events and replies of a step reach a session in the wrong order',
    origin: 'ZOOKEEPER-1863',
    expects: ['C5', 'C6', 'W5'],
    edits: [
      {
        file: 'packages/core/src/step/step-output.ts',
        from: 'else items.push(item)\n  }\n\n  /** Adds an effect',
        to: 'else items.unshift(item)\n  }\n\n  /** Adds an effect',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M34',
    bug: 'a leader answers a sync without a quorum round',
    origin: 'aphyr, 2019',
    expects: ['C7'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: 'if (upstream instanceof RequestProcessor) upstream.receiveReadIndex(this.#hosting.id, sync)',
        to: 'if (upstream instanceof RequestProcessor) this.onSyncReply(sync, upstream.readIndex)',
      },
    ],
    found: scenario('deposed-leaders', 20),
  },
  {
    id: 'M36',
    bug: 'a watch begins only after the changes of its own step',
    origin: 'lost update',
    expects: ['W4', 'W7'],
    edits: [
      {
        file: `${core}/host/hosting.ts`,
        from: '        this.watches.add(event.session, event.watch, event.path, event.depth)\n',
        to: '        this.late = [...(this.late ?? []), event]\n',
      },
      {
        file: `${core}/host/hosting.ts`,
        from: '  onApplied(applied: Zxid): void {\n',
        to: '  onApplied(applied: Zxid): void {\n    for (const one of this.late ?? []) this.watches.add(one.session, one.watch, one.path, one.depth)\n    this.late = []\n',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M37',
    bug: 'a watch event follows the reply that carries the change',
    expects: ['W4', 'W5'],
    edits: [
      {
        file: `${core}/host/notify-sessions.ts`,
        from: 'for (const { session, watch } of watches) {',
        to: 'this.late ??= []\n    for (const { session, watch } of watches) this.late.push([session, watch, event])\n    for (const { session, watch } of [] as typeof watches) {',
      },
      {
        file: `${core}/host/notify-sessions.ts`,
        from: 'if (txn.requestId !== 0) this.#answer(txn, zxid, result)',
        to: "if (txn.requestId !== 0) this.#answer(txn, zxid, result)\n    for (const [session, watch, event] of this.late ?? []) this.#hosting.output.deliver(session, { type: 'watch-event', watch, event })\n    this.late = []",
      },
    ],
    found: swarm(),
  },
  {
    id: 'M39a',
    bug: 'watches are dropped when the leader changes',
    origin: 'ClickHouse #93213',
    expects: ['W7'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: '    this.#hosting.quorumReads.requeueAll()\n',
        to: '    this.#hosting.quorumReads.requeueAll()\n    for (const { id } of this.#hosting.sessions.sessions()) this.#hosting.watches.removeSession(id)\n',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M39b',
    bug: 'watches stay when their session has ended',
    origin: 'ClickHouse #93213',
    expects: ['W8'],
    edits: [
      { file: `${core}/host/hosting.ts`, from: '    this.watches.removeSession(id)\n', to: '' },
    ],
    found: swarm(),
  },
  {
    id: 'M40',
    bug: 'after a received snapshot, a watch receives old events again',
    origin: 'etcd #15271',
    expects: ['W7'],
    edits: [
      {
        file: `${core}/host/hosting.ts`,
        from: "this.output.deliver(session.id, { type: 'watch-gap', watch })",
        to: "this.output.deliver(session.id, { type: 'watch-event', watch, event: { type: 'changed', path: '/', zxid: replica.end.last, data: null, stat: null } })",
      },
    ],
    found: swarm(),
  },
  {
    id: 'M41',
    bug: 'sequential names are numbered by the current number of children',
    origin: 'ZOOKEEPER-1046',
    expects: ['Q1', 'D5'],
    edits: [
      {
        file: `${core}/leader/prepare-create.ts`,
        from: '? sequentialName(operation.path, parent.createCount)',
        to: '? sequentialName(operation.path, parent.childCount)',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M42',
    bug: 'a snapshot does not contain the last request number of a session',
    expects: ['R2', 'R3'],
    mask: 'the digest in the snapshot includes it',
    edits: [
      {
        file: `${session}/session-table.ts`,
        from: 'this.#enter(new Session(record), passwordKey(record.password))',
        to: 'this.#enter(new Session({ ...record, lastRequestId: 0 }), passwordKey(record.password))',
      },
      {
        file: 'packages/core/src/tree/digest.ts',
        from: '  hasher.wide(session.lastRequestId)\n',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'M43',
    bug: 'a write with an unknown result is reported as not applied',
    origin: 'Redis-Raft, etcd client retries',
    expects: ['C1'],
    edits: [
      {
        file: `${core}/host/forwarded-writes.ts`,
        from: "this.#fail(session, call, 'ABORTED', 'unknown', detail)",
        to: "this.#fail(session, call, 'ABORTED', 'not-applied', detail)",
      },
    ],
    found: swarm(),
  },
  {
    id: 'M50',
    bug: 'each peer uses its own clock for the time of a txn',
    expects: ['D1'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: '?? this.#options.codec.decode(page)',
        to: '?? this.#options.codec.decode(page).map((txn) => ({ ...txn, timeMs: this.#wallMs }))',
      },
    ],
    found: swarm(),
  },
]
