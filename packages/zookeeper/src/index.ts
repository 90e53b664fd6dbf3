/**
 * Exports for the package `conclave` and its tests: the codec of ZooKeeper's client protocol, the
 * endpoint for ZooKeeper clients, and a client.
 */
export { FrameSplitter } from './jute/frame-splitter.ts'
export { type Long, longOf } from './jute/long.ts'
export { MalformedError } from './jute/malformed-error.ts'
export { JuteReader } from './jute/reader.ts'
export { JuteWriter } from './jute/writer.ts'
export {
  readAcl,
  readStat,
  writeAcl,
  writeStat,
  type WireAcl,
  type WireAclEntry,
  type WireStat,
} from './messages/znode-fields.ts'
export {
  addWatchModes,
  eventTypes,
  readAddWatchRequest,
  readAddWatchResponse,
  readRemoveWatchesRequest,
  readSetWatches2Request,
  readSetWatchesRequest,
  readWatcherEvent,
  watcherTypes,
  writeAddWatchRequest,
  writeAddWatchResponse,
  writeRemoveWatchesRequest,
  writeSetWatches2Request,
  writeSetWatchesRequest,
  writeWatcherEvent,
  type WatcherEvent,
} from './messages/watches.ts'
export {
  expiredResponse,
  passwordBytes,
  readAuthRequest,
  readConnectRequest,
  readConnectResponse,
  readSaslToken,
  writeAuthRequest,
  writeConnectRequest,
  writeConnectResponse,
  writeSaslToken,
  type ConnectRequest,
  type ConnectResponse,
} from './messages/connect.ts'
export {
  createFlags,
  readCreate2Response,
  readCreateRequest,
  readCreateResponse,
  readCreateTtlRequest,
  readReconfigRequest,
  readSetAclRequest,
  readSetDataRequest,
  readVersionedPathRequest,
  writeCreate2Response,
  writeCreateRequest,
  writeCreateResponse,
  writeCreateTtlRequest,
  writeReconfigRequest,
  writeSetAclRequest,
  writeSetDataRequest,
  writeVersionedPathRequest,
  type CreateRequest,
  type ReconfigRequest,
} from './messages/writes.ts'
export {
  opcodeName,
  opcodes,
  readReplyHeader,
  readRequestHeader,
  wireErrorName,
  memoryFullError,
  refinedError,
  wireErrors,
  writeReplyHeader,
  writeRequestHeader,
  xids,
  type ReplyHeader,
  type RequestHeader,
} from './messages/headers.ts'
export {
  readGetAclResponse,
  readGetAllChildrenNumberResponse,
  readGetChildren2Response,
  readGetChildrenResponse,
  readGetDataResponse,
  readGetEphemeralsRequest,
  readGetEphemeralsResponse,
  readPathRequest,
  readSyncResponse,
  readWatchedPathRequest,
  readWhoAmIResponse,
  writeGetAclResponse,
  writeGetAllChildrenNumberResponse,
  writeGetChildren2Response,
  writeGetChildrenResponse,
  writeGetDataResponse,
  writeGetEphemeralsRequest,
  writeGetEphemeralsResponse,
  writePathRequest,
  writeSyncResponse,
  writeWatchedPathRequest,
  writeWhoAmIResponse,
} from './messages/reads.ts'
export {
  readMultiReadRequest,
  readMultiReadResponse,
  readMultiRequest,
  readMultiResponse,
  writeMultiReadRequest,
  writeMultiReadResponse,
  writeMultiRequest,
  writeMultiResponse,
  type MultiPart,
} from './messages/multi.ts'
export { parseServer, type ServerLine } from './server-line.ts'
export { clientServer, type ListenPlace } from './endpoint/client-listener.ts'
export { digestIdentity } from './endpoint/digest-identity.ts'
export { openEndpoint, type Endpoint } from './endpoint/endpoint.ts'
export type {
  ClientAccess,
  ClientEvent,
  DiskUse,
  EndpointHost,
  HostedClient,
  HostStatus,
  LeaderFigures,
  SessionAsker,
} from './endpoint/host/endpoint-host.ts'
export { defaultEndpointLimits, type EndpointLimits } from './endpoint/endpoint-limits.ts'
export { adminCommands, answerCommand, isWritingCommand } from './endpoint/words/admin-commands.ts'
export type { EndpointSettings, EndpointView } from './endpoint/words/endpoint-view.ts'
export { fourLetterWords } from './endpoint/words/four-letter-words.ts'
export type { Watcher, ZnodeEvent } from './client/armed-watches.ts'
export type { Credentials } from './client/authentications.ts'
export { Chroot } from './client/chroot.ts'
export { authenticationRequired, Client } from './client/client.ts'
export type { SessionEnding } from './client/client-options.ts'
export { type Answer, ClientCall, type NoAnswer } from './client/client-call.ts'
export { type ClientLimits, defaultClientLimits } from './client/client-limits.ts'
export { sessionIdText } from './client/readings.ts'
export {
  aclRequest,
  childrenRequest,
  watchedChildrenRequest,
  type ClientRequest,
  countRequest,
  type CreatedZnode,
  createRequest,
  deleteRequest,
  ephemeralsRequest,
  existsRequest,
  findAllRequest,
  getRequest,
  multiRequest,
  type MultiOutcome,
  type MultiPartOutcome,
  setAclRequest,
  setRequest,
  batchRequest,
  syncForReadRequest,
  syncRequest,
} from './client/requests.ts'
export type { FoundServer, ServerFinder, Server, ServerAddress } from './client/server-list.ts'
export { socketDial } from './client/sockets.ts'
export type { Dial, Wire, WireListener } from './client/wire.ts'
export { SaslLogin, SaslUsers } from './sasl/digest-md5.ts'
export { type JaasModule, JaasSyntaxError, parseJaas } from './sasl/jaas.ts'
export { FuzzyTree, type LoggedTxn } from './data-files/fuzzy-tree.ts'
export { readLog } from './data-files/log-file.ts'
export { MissedTxns } from './data-files/missed-txns.ts'
export { adler32, RecordInput } from './data-files/record-input.ts'
export { unsnappy } from './data-files/snappy-stream.ts'
export { readSnapshot, readSnapshotDigest, type DigestAt } from './data-files/snapshot-file.ts'
export { ZxidTooLarge } from './data-files/stored-fields.ts'
export { hasDigest } from './data-files/tree-digest.ts'
export type { SaveProgress, SaveRequest } from './messages/saves.ts'
