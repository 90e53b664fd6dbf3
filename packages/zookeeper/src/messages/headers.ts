/** The headers, opcodes, error codes and reserved xids (request ids) of ZooKeeper's client protocol. */
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

// The headers of all requests and replies, except those of the handshake.
//
//   request   int xid | int opcode | the record of the opcode
//   reply     int xid | long zxid | int error | the record of the opcode, if there is one and no error
//
// Replies come in the order of their requests, except those with a special xid.
// `closeSession` and `ping` have no record, neither in the request nor in the reply.

export const xids = {
  /** A watch event, which the server sends without a request. */
  notification: -1,
  ping: -2,
  auth: -4,
  /** `setWatches` of the C client. The Java client gives it an ordinary xid. */
  setWatches: -8,
  /**
   * A Conclave extension, sent last to clients on the local socket or the peers' port: the peer is shutting down, and
   * has not processed any unanswered request.
   */
  dismissal: -100,
  /**
   * A ping that asks a Conclave peer how long the session is certain to live. The reply has that time in ms, as an int.
   * A string follows, which is null unless the shared storage is in trouble, and an int with the lowest version of the
   * peers' protocol among the members. A peer without that int is too old, and is refused.
   * ZooKeeper replies to this and to the other pings below as to any ping.
   */
  leasePing: -101,
  /** A ping with a record of saves.ts. */
  savePing: -102,
  /** Sent without a request to clients on the peers' port: a buffer in which the peer names the current replicas. */
  announcement: -103,
  /** Only clients before 0.12.0 send these two, and are refused. */
  pendingPing: -110,
  spreadPing: -111,
  /**
   * A ping with a path, which is read at once, whatever requests of the session are open. The reply has the error of that
   * read, a bool that says whether it is current (C12), the applied zxid as a long, and then the record of `getData`.
   */
  readPing: -112,
  /** A ping that is a `sync` outside the order of the session's requests. The reply has the applied zxid as a long. */
  syncPing: -113,
  /** A ping that asks whether the server knows `lockPing`. The reply has a bool. */
  lockProbe: -120,
  /** A ping with a record of locks.ts. It gets no reply, but the server sends its notices with the same xid. */
  lockPing: -121,
} as const

export interface RequestHeader {
  readonly xid: number
  readonly opcode: number
}

export function writeRequestHeader(writer: JuteWriter, xid: number, opcode: number): void {
  writer.int(xid)
  writer.int(opcode)
}

export function readRequestHeader(reader: JuteReader): RequestHeader {
  return { xid: reader.int(), opcode: reader.int() }
}

export interface ReplyHeader {
  readonly xid: number
  readonly zxid: Long
  /** One of `wireErrors`. */
  readonly error: number
}

export function writeReplyHeader(writer: JuteWriter, xid: number, zxid: Long, error: number): void {
  writer.int(xid)
  writer.long(zxid)
  writer.int(error)
}

export function readReplyHeader(reader: JuteReader): ReplyHeader {
  return { xid: reader.int(), zxid: reader.long(), error: reader.int() }
}

// The opcodes of requests, and of the parts of a multi.

export const opcodes = {
  notification: 0,
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getAcl: 6,
  setAcl: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  deleteContainer: 20,
  createTtl: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  createSession: -10,
  closeSession: -11,
  error: -1,
} as const

export type OpcodeName = keyof typeof opcodes
export type Opcode = (typeof opcodes)[OpcodeName]

const opcodeNames = new Map<number, OpcodeName>(
  Object.entries(opcodes).map(([name, code]) => [code, name as OpcodeName]),
)

/** Opcodes of ZooKeeper 3.6 and later. An older server closes the connection after such a request. */
export const recentOpcodes: ReadonlySet<number> = new Set([
  opcodes.multiRead,
  opcodes.getEphemerals,
  opcodes.getAllChildrenNumber,
  opcodes.setWatches2,
  opcodes.addWatch,
  opcodes.whoAmI,
])

/** Returns the name of a received opcode; `undefined` if it is unknown. */
export function opcodeName(code: number): OpcodeName | undefined {
  return opcodeNames.get(code)
}

/**
 * Conclave's extension: an int after a reply with `badArguments`, or after the results of such a multi, says that the
 * write was refused for lack of memory. Other clients ignore it. Our client reports this number as the error.
 */
export const memoryFullError = -1_001

/** Returns the error of a refused write. `rest` is what follows it in the reply. */
export function refinedError(error: number, rest: JuteReader): number {
  const isExtended = error === wireErrors.badArguments && rest.remaining === 4
  return isExtended && rest.int() === memoryFullError ? memoryFullError : error
}

// The error codes of replies. Clients throw on unknown codes, so there are only those of ZooKeeper. Codes
// from -1 to -99 are system errors, those from -100 on are caused by the request.

export const wireErrors = {
  ok: 0,
  systemError: -1,
  runtimeInconsistency: -2,
  dataInconsistency: -3,
  connectionLoss: -4,
  marshallingError: -5,
  unimplemented: -6,
  operationTimeout: -7,
  badArguments: -8,
  unknownSession: -12,
  newConfigNoQuorum: -13,
  reconfigInProgress: -14,
  apiError: -100,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidCallback: -113,
  invalidAcl: -114,
  authFailed: -115,
  sessionMoved: -118,
  notReadOnly: -119,
  ephemeralOnLocalSession: -120,
  noWatcher: -121,
  requestTimeout: -122,
  reconfigDisabled: -123,
  sessionClosedRequireSaslAuth: -124,
  quotaExceeded: -125,
  throttledOp: -127,
} as const

export type WireErrorName = keyof typeof wireErrors

const errorNames = new Map<number, WireErrorName>(
  Object.entries(wireErrors).map(([name, code]) => [code, name as WireErrorName]),
)

/** Returns the name of a received code; `undefined` if it is unknown. */
export function wireErrorName(code: number): WireErrorName | undefined {
  return errorNames.get(code)
}

// An xid holds only the low 31 bits of a write's sequence number. connect.ts describes numbered writes.

const xidCount = 2 ** 31

/** Returns the xid of the write with this number. */
export function xidOfWrite(number: number): number {
  return number % xidCount
}

/** Recovers a write's sequence number: the number closest to `near` whose low 31 bits equal `xid`. */
export function numberOfWrite(xid: number, near: number): number {
  const number = near - (near % xidCount) + xid
  if (number - near > xidCount / 2) return number - xidCount
  return near - number > xidCount / 2 ? number + xidCount : number
}
