/**
 * Mutants that the simulator cannot find, because it has no real stores, driver or sockets. Named
 * tests must find them.
 */
import { failing, type Edit, type Mutant } from '../mutant.ts'

const storage = 'packages/storage'
const zab = 'packages/core/src/zab'
const wireWatches = 'packages/core/src/session/wire-watches.ts'
const differential = failing(
  'test/simulated/differential/differential',
  'random programs have the same results in the core and in the model',
)

const bodyCrcIgnored: Edit = {
  file: `${storage}/src/wal/recovery.ts`,
  from: 'return crc === envelope.bodyCrc ? envelope : null',
  to: 'return crc >= 0 ? envelope : null',
}
const pageCrcIgnored: Edit = {
  file: `${storage}/src/codec/page-codec.ts`,
  from: 'if (crc !== crc32(bytes.subarray(0, length - trailerBytes))) {',
  to: 'if (false) {',
}

export const mutantsBeyondSimulation: readonly Mutant[] = [
  {
    id: 'M04a',
    bug: 'a failed write is reported as durable',
    origin: 'Simple Testing; ATC’20',
    expects: ['Z12'],
    edits: [
      {
        file: `${storage}/src/wal/write-ahead-log.ts`,
        from: 'const places = await this.#writer.write(appends)',
        to: 'const places = await this.#writer.write(appends).catch(() => [])',
      },
    ],
    found: failing(`${storage}/test/wal/write-ahead-log`, 'is final, and reported once'),
  },
  {
    id: 'M04b',
    bug: 'the peer does not learn that the log has failed',
    origin: 'Simple Testing; ATC’20',
    expects: ['Z12'],
    edits: [
      {
        file: 'packages/conclave/src/peer/driver/driver.ts',
        from: "onFailed: (error) => this.fail(storageError('the log', error)),",
        to: 'onFailed: () => undefined,',
      },
    ],
    found: failing('packages/conclave/test/driver/driver', 'a failed append stops the peer'),
  },
  {
    id: 'M05a',
    bug: 'the log continues to write after ENOSPC',
    origin: 'LevelDB, as measured',
    expects: ['Z10'],
    edits: [
      {
        file: `${storage}/src/wal/write-ahead-log.ts`,
        from: '    this.#failed = true\n',
        to: '',
      },
    ],
    found: failing(`${storage}/test/wal/write-ahead-log`, 'is final, and reported once'),
  },
  {
    id: 'M05b',
    bug: 'the snapshot continues to write after a rejected write',
    origin: 'LevelDB, as measured',
    expects: ['Z10'],
    edits: [
      {
        file: `${storage}/src/snapshot/level-snapshot.ts`,
        from: '      this.#failure = error\n',
        to: '',
      },
    ],
    found: failing(
      `${storage}/test/snapshot/level-snapshot`,
      'no write is accepted after a rejected one',
    ),
  },
  {
    id: 'X918',
    bug: "a reader holds one of LevelDB's snapshots, so deleted records come back",
    origin: 'LevelDB, as measured',
    expects: ['D2'],
    edits: [
      {
        file: `${storage}/src/snapshot/database.ts`,
        from: 'gte: from, snapshot,',
        to: 'gte: from,',
      },
    ],
    found: failing(`${storage}/test/snapshot/level-reader`, 'they stay deleted'),
  },
  {
    id: 'M19',
    bug: 'an ack counts although its link has broken',
    origin: 'like raft #1802',
    expects: ['Z9'],
    edits: [{ file: `${zab}/leading.ts`, from: '    this.#broadcast.forget(peer)\n', to: '' }],
    found: failing('packages/core/test/zab/broadcast', 'M19: an ack counts only as long as'),
  },
  {
    id: 'M20',
    bug: 'a peer accepts the messages of any leader, not only of the one that it follows',
    origin: '',
    expects: ['Z2', 'Z14'],
    edits: [
      {
        file: `${zab}/zab.ts`,
        from: 'else if (this.#phase instanceof Following && this.#phase.leader === from) {',
        to: 'else if (this.#phase instanceof Following) {',
      },
    ],
    found: failing('packages/core/test/zab/broadcast', 'M20: ignores proposals and commits'),
  },
  {
    id: 'M21',
    bug: 'an incomplete snapshot is accepted',
    origin: 'ZOOKEEPER-2872, 3642',
    expects: ['D2', 'Z3'],
    edits: [
      {
        file: `${storage}/src/snapshot/level-installer.ts`,
        from: "if (!this.#unpacker.isComplete) throw new TransferError('the last chunk is missing')",
        to: '',
      },
      {
        file: `${storage}/src/snapshot/level-loading.ts`,
        from: 'return orCorruption(database, () => sink.finish(reader.summary))',
        to: 'try { return sink.finish(reader.summary) } catch { return {} as T }',
      },
    ],
    mask: 'counts and digest of a snapshot are compared with its summary',
    found: failing(
      `${storage}/test/snapshot/received-snapshot`,
      'is rejected if a chunk is corrupt or missing',
    ),
  },
  {
    id: 'M22a',
    bug: 'a missing snapshot is replaced by an empty one',
    origin: 'ZOOKEEPER-2325, 3644',
    expects: ['Z19'],
    edits: [
      {
        file: `${storage}/src/snapshot/level-snapshot.ts`,
        from: 'await Database.open(path, false)',
        to: 'await Database.open(path, true)',
      },
      {
        file: `${storage}/src/snapshot/level-loading.ts`,
        from: "if (format === undefined) throw corruptionIn(database, 'it has no format entry')",
        to: 'if (format === undefined) return false',
      },
    ],
    mask: 'an empty database has no entry that marks it as a snapshot',
    found: failing(`${storage}/test/store/store`, 'ZOOKEEPER-2325'),
  },
  {
    id: 'M22b',
    bug: 'a missing log is taken for a new one',
    origin: 'ZOOKEEPER-2325, 3644',
    expects: ['Z19'],
    edits: [
      {
        file: `${storage}/src/store/store.ts`,
        from: 'mustExist: damaged === undefined && directory.identity.ensembleId !== 0,',
        to: '',
      },
    ],
    found: failing(`${storage}/test/store/store`, 'a missing log is not a new one'),
  },
  {
    id: 'M45',
    bug: 'messages for a link are sent on the next one',
    origin: '',
    expects: ['Z14', 'S7'],
    edits: [
      {
        file: 'packages/net/src/tcp/tcp-transport.ts',
        from: 'if (link?.announced === true) link.send(messages)',
        to: 'if (link === null) this.late = [to, messages]\n    else link?.send(this.late?.[0] === to ? [...this.late[1], ...messages] : messages)',
      },
    ],
    found: failing(
      'packages/net/test/tcp/tcp-transport',
      'messages that were sent before onLinkUp do not go out on the new link',
    ),
  },
  {
    id: 'M46a',
    bug: 'the CRCs of log records and pages are not checked',
    origin: 'LevelDB, as measured',
    expects: ['D1', 'Z5'],
    edits: [bodyCrcIgnored, pageCrcIgnored],
    mask: 'a page has a CRC of its own',
    found: failing(
      `${storage}/test/wal/recovery`,
      'a flipped byte in an earlier segment is corruption',
    ),
  },
  {
    id: 'M46b',
    bug: 'the chain between the records of the log is not checked',
    origin: 'LevelDB, as measured',
    expects: ['Z5'],
    edits: [
      {
        file: `${storage}/src/wal/recovery.ts`,
        from: ': !envelope.chain.equals(chain)',
        to: ': false',
      },
    ],
    found: failing(`${storage}/test/wal/forged-log`, 'a record of another log'),
  },
  {
    id: 'M46c',
    bug: 'the CRC of a record in the snapshot is not checked',
    origin: 'LevelDB, as measured',
    expects: ['D1', 'D2'],
    edits: [
      {
        file: `${storage}/src/snapshot/keyspace.ts`,
        from: 'if (readUint32(value, end) !== crcOf(key, value)) {',
        to: 'if (false) {',
      },
    ],
    found: failing(
      `${storage}/test/snapshot/keyspace`,
      'a flipped bit in key or value is detected',
    ),
  },
  {
    id: 'M49a',
    bug: 'the queue of a link for a peer that does not read has no limit',
    origin: '',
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
    id: 'M49b',
    bug: 'the log that is kept for a slow learner has no limit',
    origin: '',
    expects: ['V5', 'V7'],
    edits: [
      {
        file: `${zab}/learner.ts`,
        from: 'history.bytesAfter(pin) > retention.maxPinnedBytes',
        to: 'false',
      },
    ],
    found: failing('packages/core/test/zab/learner-sync', 'V7: a learner is dropped when the log'),
  },
  {
    id: 'M33b',
    bug: 'a read does not wait for the earlier writes of its session',
    origin: 'ZOOKEEPER-1863',
    expects: ['C6'],
    edits: [
      {
        file: 'packages/conclave/src/session/local/session-reads.ts',
        from: 'waiting = this.#calls.afterWrites(run)',
        to: 'run()',
      },
    ],
    found: failing(
      'packages/conclave/test/local/session-reads',
      'C6: a local read waits for earlier writes',
    ),
  },
  {
    id: 'M38a',
    bug: 'setWatches ignores the last zxid that the client has seen',
    origin: 'ZooKeeper: relativeZxid',
    expects: ['W7'],
    edits: [{ file: wireWatches, from: 'znode.mzxid > restoration.after', to: 'znode.mzxid > 0' }],
    found: differential,
  },
  {
    id: 'M38b',
    bug: 'setWatches forgets the recursive watches',
    origin: 'ZooKeeper: setWatches2',
    expects: ['W7'],
    edits: [
      {
        file: wireWatches,
        from: "for (const path of restoration.recursive) this.add(session, path, 'recursive')",
        to: '',
      },
    ],
    found: differential,
  },
]
