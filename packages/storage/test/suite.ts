/**
 * Tests that every log and every snapshot must pass: ours on disk, ours in memory, and any other
 * implementation. Pass in the test functions of vitest.
 */
export { logSuite, type LogSubject } from './suite/log-suite.ts'
export { snapshotSuite, type SnapshotSubject } from './suite/snapshot-suite.ts'
export { History, Told } from './suite/history.ts'
export { MapReplica, MapSink, session, znode } from './suite/replica.ts'
export type { TestTools } from './suite/tools.ts'
export { createLevelSnapshot, LevelSnapshot } from '../src/snapshot/level-snapshot.ts'
export { countSplitKeys, plantRecords, plantSplitKey } from './snapshot/planted-faults.ts'
export { objectStoreContract } from './suite/object-store-contract.ts'
