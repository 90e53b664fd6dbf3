/** Mutants of sessions that move to another peer, or whose clients reconnect. */
import { failing, scenario, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const endpoint = 'packages/zookeeper/src/endpoint/endpoint.ts'

const port = 'packages/conclave/test/zookeeper/zookeeper-port'

/** Mutants of the original list. */
export const returnMutants: readonly Mutant[] = [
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
