/** Like internal.ts, for the parts from which the test kit builds its peers. */
export { TimedObjectStore } from './archive/timed-object-store.ts'
export { zoneOption } from './options/discovery-options.ts'
export { resolveOptions, type PeerOptions } from './options/options.ts'
export type { CheckedWatch } from './options/watch-options.ts'
export { ApplicationPeer } from './peer/application-peer.ts'
export type { PreparedRestore } from './peer/archive/archive-work.ts'
export type { Host } from './peer/host.ts'
export type { Query, QueryResults } from './peer/monitoring/inspection.ts'
export { wrapChunkWaits, type BackupChunks, type PeerBackend } from './peer/peer-backend.ts'
export { Reopener } from './peer/reopener.ts'
export {
  startPeer,
  type Dependencies,
  type ReplicaFactory,
  type StartedPeer,
} from './peer/start-peer.ts'
export { ApplicationSession } from './session/application-session.ts'
export { attempt } from './session/attempt.ts'
export type { LocalSession } from './session/local/local-session.ts'
export type { CallAnswers, SessionBackend, SessionCall } from './session/session-backend.ts'
export type { SessionLife } from './session/session-life.ts'
