/** Mutants of invariants that the simulator cannot break, or only by rare chance. Named tests must find them. */
import { failing, type Mutant } from '../mutant.ts'

export const mutantsBeyondSimulation: readonly Mutant[] = [
  {
    id: 'M20',
    bug: 'a peer accepts the messages of any leader, not only of the one that it follows',
    expects: ['Z2', 'Z14'],
    edits: [
      {
        file: 'packages/core/src/zab/zab.ts',
        from: 'else if (this.#phase instanceof Following && this.#phase.leader === from) {',
        to: 'else if (this.#phase instanceof Following) {',
      },
    ],
    found: failing('packages/core/test/zab/broadcast', 'M20: ignores proposals and commits'),
  },
  {
    id: 'M38a',
    bug: 'setWatches ignores the last zxid that the client has seen',
    origin: 'ZooKeeper: relativeZxid',
    expects: ['W7'],
    edits: [
      {
        file: 'packages/core/src/session/wire-watches.ts',
        from: 'znode.mzxid > restoration.after',
        to: 'znode.mzxid > 0',
      },
    ],
    found: failing(
      'test/simulated/differential/differential',
      'random programs have the same results in the core and in the model',
    ),
  },
  {
    id: 'M38b',
    bug: 'setWatches forgets the recursive watches',
    origin: 'ZooKeeper: setWatches2',
    expects: ['W7'],
    edits: [
      {
        file: 'packages/core/src/session/wire-watches.ts',
        from: "for (const path of restoration.recursive) this.add(session, path, 'recursive')",
        to: '',
      },
    ],
    found: failing(
      'test/simulated/differential/differential',
      'random programs have the same results in the core and in the model',
    ),
  },
  {
    id: 'M49a',
    bug: 'the queue of a link for a peer that does not read has no limit',
    expects: ['V5', 'V7'],
    edits: [
      {
        file: 'packages/net/src/tcp/link.ts',
        from: 'if (connection.queuedBytes + bytes > maxQueueBytes) {',
        to: 'if (false) {',
      },
    ],
    found: failing(
      'packages/net/test/tcp/tcp-transport',
      'a peer that does not read breaks the link at the limit of its queue',
    ),
  },
  {
    id: 'X1801',
    bug: 'pages that have waited for a checkpoint are applied only at the next commit',
    expects: ['V2'],
    edits: [
      {
        file: 'packages/core/src/zab/state.ts',
        from: 'has since begun.\n    this.applyCommitted()',
        to: 'has since begun.\n    if (this.applyOnlyDurable) this.applyCommitted()',
      },
      { file: 'packages/core/src/zab/zab.ts', from: 'this.#state.applyCommitted()', to: '' },
    ],
    found: failing('packages/core/test/zab/checkpoints', 'not at the next commit'),
    mask: 'the end of each step applies committed pages too',
  },
]
