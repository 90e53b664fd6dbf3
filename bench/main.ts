/** `npm run bench -- NAME [arguments]`: runs one suite of benches. README.md has the arguments. */
import { runNamed } from '../test/support/run-named.ts'

await runNamed('bench', {
  engine: ['bench/engine.ts', 'the parts of a peer, and whole ensembles'],
  compare: ['bench/compare/main.ts', 'beside Apache ZooKeeper, etcd, Redis and PostgreSQL'],
  'idle-stores': ['bench/idle-stores.ts', 'idle replicas with many sessions in a store'],
  starts: ['bench/starts.ts', 'the CPU time of a start'],
  clients: ['bench/clients.ts', 'processes that are no replica'],
  direct: ['bench/direct.ts', 'direct channels'],
  'direct-maps': ['bench/direct-maps.ts', 'direct maps on PostgreSQL, beside Redis'],
  durable: ['bench/durable.ts', 'writes to a bucket, and the growth of a database'],
  wal: ['bench/wal.ts', "PostgreSQL's WAL under durable writes"],
  registry: ['bench/registry.ts', 'replicas whose ensemble is a bucket'],
  reads: ['bench/reads.ts', 'linearizable reads, and what their leases cost the writes'],
  writes: ['bench/writes.ts', 'writes and locks on PostgreSQL, beside one UPSERT each'],
  limits: ['bench/limits.ts', 'the limiter of the stores on two replicas, beside Redis'],
  encryption: [
    'bench/encryption.ts',
    'what the TLS of the secret costs writes and direct messages',
  ],
  bursts: ['bench/bursts.ts', 'time and memory of 3,000 and 30,000 calls at once'],
  sessions: ['bench/sessions.ts', 'local reads of sessions, and the memory of a quiet replica'],
  pair: ['bench/pair.ts', 'the pauses of two replicas'],
})
