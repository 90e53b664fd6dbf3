/** Mutants of sessions that move to another peer, or whose clients reconnect. */
import { failing, scenario, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const endpoint = 'packages/zookeeper/src/endpoint/endpoint.ts'
const moves = 'packages/core/test/host/session-moves'
const port = 'packages/conclave/test/zookeeper/zookeeper-port'

/** Mutants of the original list. */
export const returnMutants: readonly Mutant[] = [
  {
    id: 'M31',
    bug: 'reconnecting to an expired session silently creates a new one',
    origin: 'ZooKeeper: SessionExpired',
    expects: ['S4', 'S6', 'test'],
    edits: [
      {
        file: endpoint,
        from: 'if (isAhead) connection.destroy()\n      else this.#replyExpired(connection, request.readOnly)',
        to: 'if (isAhead) connection.destroy()\n      else this.#createSession(connection, request)',
      },
    ],
    found: failing(port, 'an unknown session or a wrong password is refused with zeros'),
  },
  {
    id: 'M32',
    bug: 'the zxid that a client has seen is not checked when it reconnects',
    origin: 'ZooKeeper: lastZxidSeen',
    expects: ['C4', 'test'],
    edits: [{ file: endpoint, from: 'request.lastZxidSeen > replica.lastApplied', to: 'false' }],
    found: failing(port, 'a client that has seen a later state than the peer'),
  },
]

export const moveMutants: readonly Mutant[] = [
  {
    id: 'X110',
    bug: 'a session moves even if it has another host by then',
    origin: 'S7',
    expects: ['S7'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (session?.isClosing !== false || session.hostedSince !== replaces) return null',
        to: 'if (session?.isClosing !== false || replaces < 0) return null',
      },
    ],
    found: scenario('moving-sessions', 12),
  },
  {
    id: 'X111',
    bug: 'waiting requests of the former host are validated after the move',
    origin: 'S7',
    expects: ['S7', 'R2', 'C1', 'D5'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: 'if (session.isClosing || session.hostedSince !== forwarded.hostedSince) return null',
        to: 'if (session.isClosing) return null',
      },
    ],
    found: scenario('moving-sessions', 12),
  },
  {
    id: 'X112',
    bug: 'the leader takes a move into account only when it applies it',
    origin: 'S7',
    expects: ['S7', 'R2', 'C1', 'D5'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: "        case 'close-session':\n          this.#sessions.onClosed(txn.closed)",
        to: "        case 'move-session':\n          this.#sessions.get(txn.moved)?.move(txn.host, advanceZxid(page.first, index))\n          break\n        case 'close-session':\n          this.#sessions.onClosed(txn.closed)",
      },
      {
        file: `${core}/leader/request-processor.ts`,
        from: '    session.move(host, zxid)\n',
        to: '',
      },
    ],
    found: scenario('moving-sessions', 12),
  },
  {
    id: 'X113',
    bug: 'request numbers that a move has made void stay in use',
    origin: 'R2',
    expects: ['R2', 'S7'],
    edits: [
      {
        file: `${core}/leader/pending-sessions.ts`,
        from: '    this.hostedSince = since\n    this.lastReceived = this.lastValidated\n',
        to: '    this.hostedSince = since\n',
      },
    ],
    found: failing(moves, 'S7, R2: a move voids the waiting requests'),
  },
  {
    id: 'X114',
    bug: 'a new host numbers the requests of a session from 1 again',
    origin: 'R2',
    expects: ['S7', 'R2', 'C1', 'D5'],
    edits: [
      {
        file: `${core}/host/arriving-sessions.ts`,
        from: 'this.#sessions.open(id, timeoutMs, hostedSince, lastRequestId)',
        to: 'this.#sessions.open(id, timeoutMs, hostedSince)\n    void lastRequestId',
      },
    ],
    found: failing(moves, 'S7: a session moves back and forth'),
  },
  {
    id: 'X115',
    bug: 'a host keeps a session that has moved away',
    origin: 'S6',
    expects: ['S6', 'S7', 'S1'],
    edits: [
      {
        file: `${core}/host/notify-sessions.ts`,
        from: "this.#end(txn.moved, 'moved', 'the session moved before this write')",
        to: '',
      },
    ],
    found: scenario('moving-sessions', 12),
  },
  {
    id: 'X116',
    bug: 'after a move, void requests at the former host are reported as unknown, not as not applied',
    origin: 'C1',
    expects: ['S7'],
    edits: [
      {
        file: `${core}/host/notify-sessions.ts`,
        from: "this.#hosting.end(session, reason, 'not-applied', detail)",
        to: "this.#hosting.end(session, reason, 'unknown', detail)",
      },
    ],
    found: failing(moves, 'S7: the session moves to the peer that asked'),
  },
  {
    id: 'X117',
    bug: 'a restarted peer takes a move that it requested before the restart for its present request',
    origin: 'S7',
    expects: ['S7', 'C5'],
    edits: [
      {
        file: `${core}/host/arriving-sessions.ts`,
        from: 'if (host !== this.host || requested.sentMs === null) {',
        to: 'if (host !== this.host) {',
      },
    ],
    found: failing(moves, 'S7: after a restart, a peer does not mistake an old move'),
  },
  {
    id: 'X118',
    bug: 'the request for a move is not sent again to another leader',
    origin: 'R2',
    expects: ['R2'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: '    this.#sendSessionMoves(this.#hosting.arriving.moved.sent())\n',
        to: '',
      },
    ],
    found: failing(moves, 'R2: a move that is sent to a second leader'),
  },
  {
    id: 'X119',
    bug: 'a move does not prove to the leader that the session is alive',
    origin: 'S4',
    expects: ['S4'],
    edits: [
      {
        file: `${core}/leader/request-processor.ts`,
        from: '    this.#expiry.onMoved(moved)\n',
        to: '',
      },
    ],
    found: failing(moves, 'S4: a move renews the timeout as soon as'),
  },
  {
    id: 'X120',
    bug: 'a new host considers a session alive before one of its own proofs is acknowledged',
    origin: 'S8',
    expects: ['S8'],
    edits: [
      {
        file: `${core}/host/arriving-sessions.ts`,
        from: 'this.#deadlines.open(id, timeoutMs, -Infinity)',
        to: 'this.#deadlines.open(id, timeoutMs, this.#deadlines.nowMs)',
      },
    ],
    found: failing(moves, 'S8: the new host counts the session as alive only'),
  },
  {
    id: 'X121',
    bug: 'if a snapshot shows that a session has moved elsewhere, the request for it stays unanswered',
    origin: 'S7',
    expects: ['S7'],
    edits: [
      {
        file: `${core}/host/arriving-sessions.ts`,
        from: 'else if (record.hostedSince !== request.replaces) this.onMoved(record)',
        to: '',
      },
    ],
    found: failing(
      'packages/core/test/state/snapshot-skips',
      'S7: a requested move that was skipped',
    ),
  },
  {
    id: 'X122',
    bug: 'a session lives forever if its client leaves before it is created',
    origin: 'S5',
    expects: ['S5'],
    edits: [{ file: endpoint, from: '    session.heard()\n', to: '' }],
    found: failing(
      'packages/conclave/test/zookeeper/zookeeper-moves',
      'S5: the session of a client that left during the handshake',
    ),
  },
]
