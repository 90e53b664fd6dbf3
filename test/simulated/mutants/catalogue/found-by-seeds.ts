/**
 * Bugs that a random run has found in Conclave itself. A seed is another run after each change of the code, so each bug
 * is kept as a mutant that undoes its fix, with a named test that needs no seed.
 */
import { failing, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const zabTests = 'packages/core/test/zab'
const votes = 'test/simulated/formation/votes'

/** A mutant of the watch that emulates a persistent one with one-shot watches. */
function ofOneShotWatch(id: string, bug: string, from: string, to: string, test: string): Mutant {
  return {
    id,
    bug,
    origin: '',
    expects: ['W4'],
    edits: [{ file: 'packages/conclave/src/session/remote/one-shot-subtree.ts', from, to }],
    found: failing('packages/conclave/test/remote/one-shot-races', test),
  }
}

export const mutantsFoundBySeeds: readonly Mutant[] = [
  {
    id: 'X1800',
    bug: 'a peer that has lost its store counts as intact as soon as it has one page',
    origin: 'ZOOKEEPER-261',
    expects: ['Z19'],
    edits: [
      {
        file: `${core}/zab/following.ts`,
        from: 'if (!this.#counts && state.damaged === null) {',
        to: 'if (false) {',
      },
    ],
    found: failing(`${zabTests}/amnesia`, 'the peer is still without memory'),
  },
  {
    id: 'X1801',
    bug: 'pages that have waited for a checkpoint are applied only at the next commit',
    origin: '',
    expects: ['V2'],
    edits: [
      {
        file: `${core}/zab/state.ts`,
        from: 'has since begun.\n    this.applyCommitted()',
        to: 'has since begun.\n    if (this.applyOnlyDurable) this.applyCommitted()',
      },
      { file: `${core}/zab/zab.ts`, from: 'this.#state.applyCommitted()', to: '' },
    ],
    mask: 'the end of each step applies committed pages too',
    found: failing(`${zabTests}/checkpoints`, 'not at the next commit'),
  },
  {
    id: 'X1802',
    bug: 'a leader drafts pages before it has applied all of its history',
    origin: '',
    expects: ['Z8'],
    edits: [{ file: `${core}/zab/leading.ts`, from: 'if (!state.isApplied) return', to: '' }],
    found: failing(`${zabTests}/leading`, 'after applying its history'),
  },
  {
    id: 'X1803',
    bug: 'an empty peer repeats a vote for itself, with a history that it has lost',
    origin: '',
    expects: ['Z12'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: 'if (vote.leader === id && !sameVote(vote, this.#ownVote())) return false',
        to: '',
      },
    ],
    found: failing(`${zabTests}/election`, 'does not repeat a vote for itself'),
  },
  {
    id: 'X1804',
    bug: 'the status hides the lack of a leader while hopeless elections repeat',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${core}/formation/formation.ts`,
        from: "zab.status.phase === 'synchronization'",
        to: "zab.role !== 'looking'",
      },
    ],
    found: failing(votes, 'elections repeat without an epoch'),
  },
  {
    id: 'X1805',
    bug: 'the last voters ignore a successor that has answered, but is not in the last sample of DNS',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/membership/reconciler.ts`,
        from: 'return isSuccessor(discovered.heardOf(directoryId))',
        to: 'return false',
      },
    ],
    found: failing(votes, 'the later samples of DNS miss it'),
  },
  ofOneShotWatch(
    'X1807',
    'a watch assumes that an absent root has had no children',
    'if (hasChildren && path === this.#options.path) this.#flagUnseen(zxid)',
    '',
    'the root is absent again',
  ),
  ofOneShotWatch(
    'X1808',
    'a watch takes a replaced child for the one that was listed',
    'previous === undefined || hasChildren',
    'previous !== undefined && hasChildren',
    'replaced between its listing and its read',
  ),
  ofOneShotWatch(
    'X1809',
    'a watch assumes that a replaced znode has had no new children',
    'previous === undefined || hasChildren',
    'previous === undefined',
    'a known root is replaced',
  ),
  ofOneShotWatch(
    'X1810',
    'a watch takes a second deletion for that of its event',
    "event === 'deleted' && !this.#known.has(path)",
    "event === 'deleted'",
    'a replaced root is deleted before its listing',
  ),
  ofOneShotWatch(
    'X1811',
    'a watch ignores the listing of a znode that its read has not found',
    'if (known === undefined) return this.#flagUnseen()',
    'if (known === undefined) return',
    'a child is absent at its read',
  ),
  ofOneShotWatch(
    'X1812',
    'a watch takes the listing of a newer znode for that of the one that it has read',
    'isReplaced || hasCreatesAndDeletes',
    'hasCreatesAndDeletes',
    'the root is replaced between its read and its listing',
  ),
  ofOneShotWatch(
    'X1813',
    'an unseen znode concerns only one round of reads',
    'of this.#rounds) round.unseenBefore',
    'of [...this.#rounds].slice(-1)) round.unseenBefore',
    'the reads for a later event are in flight',
  ),
]
