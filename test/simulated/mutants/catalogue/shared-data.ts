/** Mutants of large values, barriers, caches and the locks of an app: a mix, a count too many, a wait without end. */
import { failing, type Edit, type InTests, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'

/** The first seeds of a workload in test/simulated/recipes/workloads. */
function workload(name: string): InTests {
  return failing('test/simulated/recipes/seeds', `${name} keeps its invariant`)
}

function mutant(id: string, bug: string, { file, from, to }: Edit, found: InTests): Mutant {
  const edits = [{ file: `${sources}/${file}`, from, to }]
  return { id, bug, expects: [], edits, found }
}

export const sharedDataMutants: readonly Mutant[] = [
  mutant(
    'X185',
    'a sweep deletes the chunks of the present value',
    { file: 'value/large/sweep.ts', from: ' && !refersTo(stored, id)', to: '' },
    workload('large-value'),
  ),
  mutant(
    'X186',
    'replaced and abandoned chunks stay',
    { file: 'value/large/sweep.ts', from: '    await remove(value, id)\n', to: '' },
    workload('large-value'),
  ),
  mutant(
    'X187',
    'after a conflict, a large update writes the text that it has computed before',
    {
      file: 'value/large-change.ts',
      from: 'this.#computed?.base !== base',
      to: 'this.#computed === undefined',
    },
    workload('large-value'),
  ),
  mutant(
    'X190',
    'a barrier opens for one waiter too few',
    {
      file: 'barrier/waiter.ts',
      from: 'peers.length < this.#size',
      to: 'peers.length < this.#size - 1',
    },
    workload('barrier'),
  ),
  mutant(
    'X191',
    'a cancelled call stays at the barrier',
    {
      file: 'barrier/waiter.ts',
      from: 'session !== undefined && this.#leave(session, session.alive)',
      to: 'false',
    },
    workload('barrier'),
  ),
  mutant(
    'X192',
    'a waiter that has lost its session or a reply does not look for its receipt',
    {
      file: 'barrier/waiter.ts',
      from: 'return this.#takeReceipt(session, signal)',
      to: 'return false',
    },
    workload('barrier'),
  ),
  mutant(
    'X193',
    'a cache misses the second change of a znode in one transaction',
    { file: 'support/ownership/znode-view.ts', from: ' && this.#ownWrites.has(known)', to: '' },
    workload('cache'),
  ),
  mutant(
    'X194',
    'a cache is empty while a new session reads',
    {
      file: 'cache/cache.ts',
      from: '      this.#watchedIn = undefined\n',
      to: '      this.#watchedIn = undefined\n      if (session.alive.aborted) this.#znodes = new Map()\n',
    },
    workload('cache'),
  ),
  mutant(
    'X195',
    'a loop over a cache is not told of deletions',
    { file: 'cache/pending-changes.ts', from: 'this.#seen.has(path) || ', to: '' },
    workload('cache'),
  ),
  mutant(
    'X196',
    'several locks are taken in the order of the caller',
    {
      file: 'app/several-locks.ts',
      from: '[...new Set(names)].sort()',
      to: '[...new Set(names)]',
    },
    workload('several-locks'),
  ),
  mutant(
    'X197',
    'the signal of several locks does not abort when one is lost',
    {
      file: 'app/several-locks.ts',
      from: 'const all = link(...endings)',
      to: 'const all = link()',
    },
    workload('several-locks'),
  ),
  mutant(
    'X198',
    'a reentrant call enters whichever lock its caller has',
    { file: 'app/reentry.ts', from: 'one.name === name && !one.isOver', to: '!one.isOver' },
    workload('several-locks'),
  ),
  mutant(
    'X200',
    'every waiter of a process is reported to wait for itself',
    { file: 'app/own-waits.ts', from: ' && isAwaitedBy(held)) {', to: ') {' },
    workload('several-locks'),
  ),
]
