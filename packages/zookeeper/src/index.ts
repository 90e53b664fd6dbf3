/**
 * Exports for the package `conclave` and its tests: the codec of ZooKeeper's client protocol, the
 * endpoint for ZooKeeper clients, and a client.
 */
export { FrameSplitter } from './jute/frame-splitter.ts'
export { type Long, longOf } from './jute/long.ts'
export { MalformedError, type MalformedReason } from './jute/malformed-error.ts'
export { JuteReader } from './jute/reader.ts'
export { JuteWriter } from './jute/writer.ts'
export { readAcl, type WireAcl, type WireAclEntry, writeAcl } from './messages/acl.ts'
export {
  addWatchModes,
  type AddWatchRequest,
  readAddWatchRequest,
  readAddWatchResponse,
  writeAddWatchRequest,
  writeAddWatchResponse,
} from './messages/watches/add-watch.ts'
export { type AuthRequest, readAuthRequest, writeAuthRequest } from './messages/auth.ts'
export { type CheckRequest, readCheckRequest, writeCheckRequest } from './messages/writes/check.ts'
export {
  type ConnectRequest,
  type ConnectResponse,
  expiredResponse,
  passwordBytes,
  readConnectRequest,
  readConnectResponse,
  writeConnectRequest,
  writeConnectResponse,
} from './messages/connect.ts'
export {
  type Create2Response,
  createFlags,
  type CreateRequest,
  type CreateTtlRequest,
  readCreate2Response,
  readCreateRequest,
  readCreateResponse,
  readCreateTtlRequest,
  writeCreate2Response,
  writeCreateRequest,
  writeCreateResponse,
  writeCreateTtlRequest,
} from './messages/writes/create.ts'
export {
  type DeleteRequest,
  readDeleteRequest,
  writeDeleteRequest,
} from './messages/writes/delete.ts'
export {
  type WireError,
  wireErrorName,
  type WireErrorName,
  wireErrors,
} from './messages/error-codes.ts'
export {
  type ExistsRequest,
  readExistsRequest,
  writeExistsRequest,
} from './messages/reads/exists.ts'
export {
  type GetAclRequest,
  type GetAclResponse,
  readGetAclRequest,
  readGetAclResponse,
  writeGetAclRequest,
  writeGetAclResponse,
} from './messages/reads/get-acl.ts'
export {
  type GetAllChildrenNumberRequest,
  readGetAllChildrenNumberRequest,
  readGetAllChildrenNumberResponse,
  writeGetAllChildrenNumberRequest,
  writeGetAllChildrenNumberResponse,
} from './messages/reads/get-all-children-number.ts'
export {
  type GetChildren2Response,
  type GetChildrenRequest,
  readGetChildren2Response,
  readGetChildrenRequest,
  readGetChildrenResponse,
  writeGetChildren2Response,
  writeGetChildrenRequest,
  writeGetChildrenResponse,
} from './messages/reads/get-children.ts'
export {
  type GetDataRequest,
  type GetDataResponse,
  readGetDataRequest,
  readGetDataResponse,
  writeGetDataRequest,
  writeGetDataResponse,
} from './messages/reads/get-data.ts'
export {
  type GetEphemeralsRequest,
  readGetEphemeralsRequest,
  readGetEphemeralsResponse,
  writeGetEphemeralsRequest,
  writeGetEphemeralsResponse,
} from './messages/reads/get-ephemerals.ts'
export {
  readReplyHeader,
  readRequestHeader,
  type ReplyHeader,
  type RequestHeader,
  writeReplyHeader,
  writeRequestHeader,
  xids,
} from './messages/headers.ts'
export {
  type MultiPart,
  type MultiResult,
  readMultiRequest,
  readMultiResponse,
  writeMultiRequest,
  writeMultiResponse,
} from './messages/writes/multi.ts'
export {
  type MultiReadPart,
  type MultiReadResult,
  readMultiReadRequest,
  readMultiReadResponse,
  writeMultiReadRequest,
  writeMultiReadResponse,
} from './messages/reads/multi-read.ts'
export { type Opcode, opcodeName, type OpcodeName, opcodes } from './messages/opcodes.ts'
export {
  readReconfigRequest,
  type ReconfigRequest,
  writeReconfigRequest,
} from './messages/writes/reconfig.ts'
export {
  readRemoveWatchesRequest,
  type RemoveWatchesRequest,
  watcherTypes,
  writeRemoveWatchesRequest,
} from './messages/watches/remove-watches.ts'
export { readSaslToken, type SaslToken, writeSaslToken } from './messages/sasl.ts'
export {
  readSetAclRequest,
  type SetAclRequest,
  writeSetAclRequest,
} from './messages/writes/set-acl.ts'
export {
  readSetDataRequest,
  type SetDataRequest,
  writeSetDataRequest,
} from './messages/writes/set-data.ts'
export {
  readSetWatches2Request,
  readSetWatchesRequest,
  type SetWatches2Request,
  type SetWatchesRequest,
  writeSetWatches2Request,
  writeSetWatchesRequest,
} from './messages/watches/set-watches.ts'
export { readStat, statBytes, type WireStat, writeStat } from './messages/stat.ts'
export {
  readSyncRequest,
  readSyncResponse,
  type SyncRequest,
  writeSyncRequest,
  writeSyncResponse,
} from './messages/reads/sync.ts'
export {
  connectedState,
  eventTypes,
  readWatcherEvent,
  type WatcherEvent,
  writeWatcherEvent,
} from './messages/watches/watcher-event.ts'
export {
  type ClientInfo,
  readWhoAmIResponse,
  writeWhoAmIResponse,
} from './messages/reads/who-am-i.ts'
export { parseServer, parseServerLine, type ServerLine } from './server-line.ts'
export { clientServer, distinguishedName, type ListenPlace } from './endpoint/client-listener.ts'
export { digestIdentity } from './endpoint/digest-identity.ts'
export { openEndpoint, type Endpoint, type EndpointOptions } from './endpoint/endpoint.ts'
export type {
  ClientAccess,
  ClientEvent,
  DiskUse,
  EndpointHost,
  HostedClient,
  HostStanding,
  LeaderFigures,
  SessionAsker,
} from './endpoint/words/endpoint-host.ts'
export { defaultEndpointLimits, type EndpointLimits } from './endpoint/endpoint-limits.ts'
export {
  adminCommands,
  answerCommand,
  type EnsembleView,
  isWritingCommand,
} from './endpoint/words/admin-commands.ts'
export type { EndpointSettings, EndpointView } from './endpoint/words/endpoint-view.ts'
export { fourLetterWords, type FourLetterWord } from './endpoint/words/four-letter-words.ts'
export type { Watcher, ZnodeEvent } from './client/armed-watches.ts'
export type { Credentials, CredentialsReceiver } from './client/authentications.ts'
export { Chroot } from './client/chroot.ts'
export { authenticationRequired, Client } from './client/client.ts'
export type { ClientListener, SessionEnding } from './client/client-options.ts'
export { type Answer, ClientCall, type NoAnswer } from './client/client-call.ts'
export { type ClientLimits, defaultClientLimits } from './client/client-limits.ts'
export { sessionIdText, statOfWire } from './client/readings.ts'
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
  syncRequest,
} from './client/requests.ts'
export {
  type LocalServer,
  type Server,
  ServerList,
  type ServerAddress,
} from './client/server-list.ts'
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
