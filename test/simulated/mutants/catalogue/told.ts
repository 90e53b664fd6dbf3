/** Mutants of the results and events that sessions receive, by rules that only Conclave has. */
import { swarm, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'

export const toldMutants: readonly Mutant[] = [
  {
    id: 'X25',
    bug: 'a refused write is reported with another reason than in its txn',
    origin: 'C1',
    expects: ['C1'],
    edits: [
      {
        file: `${core}/host/reply-cache.ts`,
        from: 'const refusal = { code, path, operation, limit }',
        to: "const refusal = { code: code === 'NODE_EXISTS' ? 'NO_NODE' : code, path, operation, limit } as const",
      },
    ],
    found: swarm(),
  },
  {
    id: 'X26',
    bug: 'a transaction returns stats from before its creates',
    origin: 'D3',
    expects: ['D3'],
    edits: [
      {
        file: `${core}/state/replica.ts`,
        from: 'if (wanted) results.push(resultOf(step, znode))',
        to: "if (wanted) results.push(step.type === 'create' ? { type: 'create', path: znode.path, stat: { ...statOf(znode), pzxid: 0 as never } } : resultOf(step, znode))",
      },
    ],
    found: swarm(),
  },
  {
    id: 'X101',
    bug: 'after a received snapshot, a peer treats its earlier changes as if there were no gap',
    origin: 'W6',
    expects: ['W6'],
    edits: [
      {
        file: `${core}/peer/request-router.ts`,
        from: '    this.recent.forgetAll(replica.end.last)\n',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X102',
    bug: 'the second change of a txn is missing when recent changes are read after a zxid',
    origin: 'W6',
    expects: ['W6'],
    edits: [
      {
        file: 'packages/core/src/session/recent-changes.ts',
        from: 'if (bytes > this.#maxBytes) {',
        to: 'if (this.#count > 0 && this.#number((this.#first + this.#count - 1) % this.#capacity, fields.zxid) === zxid) return\n    if (bytes > this.#maxBytes) {',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X103',
    bug: 'a sequential create is answered with the requested path',
    origin: 'R4',
    expects: ['D3'],
    edits: [
      {
        file: `${core}/state/replica.ts`,
        from: "return { type: 'create', path: znode.path, stat: statOf(znode) }",
        to: "return { type: 'create', path: znode.path.replace(/\\d{10}$/, ''), stat: statOf(znode) }",
      },
    ],
    found: swarm(),
  },
]
