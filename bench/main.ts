/** `npm run bench -- NAME [arguments]`: runs one suite of benches. README.md has the arguments. */
import { runNamed } from '../test/support/run-named.ts'

await runNamed('bench', {
  engine: ['bench/engine.ts', 'the parts of a peer, and whole ensembles'],
  compare: ['bench/compare/main.ts', 'beside Apache ZooKeeper, etcd, Redis and PostgreSQL'],
  direct: ['bench/direct.ts', 'direct channels'],
  transactions: ['bench/transactions.ts', 'jobs in SQL transactions'],
  tail: ['bench/tail.ts', 'a million waiting jobs'],
  operating: ['bench/operating.ts', "an operator's reads of a full queue"],
  lone: ['bench/lone.ts', 'the cost of a write, a lock and a job at 20 a second'],
  pair: ['bench/pair.ts', 'the pauses of two replicas'],
})
