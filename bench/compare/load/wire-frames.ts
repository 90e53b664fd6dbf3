/** The frames of ZooKeeper's protocol that the load sends. The xid is at byte 4, and is set later. */

const opcodes = {
  create: 1,
  getData: 4,
  setData: 5,
  getChildren: 8,
  sync: 9,
  ping: 11,
  multi: 14,
  closeSession: -11,
} as const

/** The xids of frames that are not the next answer. */
export const xids = { watchEvent: -1, ping: -2 } as const

/** Long enough for a busy machine, and the maximum of Conclave. */
export const sessionTimeoutMs = 60_000

/** Requests a new session, without the readOnly byte. */
export function connectRequest(): Buffer {
  const body = Buffer.alloc(4 + 8 + 4 + 8 + 4 + 16)
  body.writeInt32BE(sessionTimeoutMs, 12)
  body.writeInt32BE(16, 24)
  return framed(body)
}

/** The response to it: the same timeout, a session id and a password. */
export function connectResponse(): Buffer {
  const body = Buffer.alloc(4 + 4 + 8 + 4 + 16)
  body.writeInt32BE(sessionTimeoutMs, 4)
  body.writeInt32BE(1, 12)
  body.writeInt32BE(16, 16)
  return framed(body)
}

export function closeRequest(): Buffer {
  return request(opcodes.closeSession)
}

/** Keeps a session alive. Its reply has the same xid. */
export function pingRequest(): Buffer {
  return framed(Buffer.concat([int(xids.ping), int(opcodes.ping)]))
}

/** Creates a persistent znode that everybody may read and change; `sequential` adds a number to its name. */
export function createRequest(
  path: string,
  data: Buffer,
  kind: 'persistent' | 'sequential' = 'persistent',
): Buffer {
  return request(opcodes.create, createRecord(path, data, kind))
}

export function setRequest(path: string, data: Buffer): Buffer {
  return request(opcodes.setData, setRecord(path, data))
}

export function getRequest(path: string, watch = false): Buffer {
  return request(opcodes.getData, bytes(path), flag(watch))
}

export function childrenRequest(path: string): Buffer {
  return request(opcodes.getChildren, bytes(path), flag(false))
}

/** Waits until the server has all writes that were acknowledged before. */
export function syncRequest(): Buffer {
  return request(opcodes.sync, bytes('/'))
}

/** Creates all znodes, or none. */
export function createAllRequest(paths: readonly string[], data: Buffer): Buffer {
  return multiRequest(
    opcodes.create,
    paths.map((path) => createRecord(path, data, 'persistent')),
  )
}

/** Sets all znodes, or none. */
export function setAllRequest(paths: readonly string[], data: Buffer): Buffer {
  return multiRequest(
    opcodes.setData,
    paths.map((path) => setRecord(path, data)),
  )
}

const statBytes = 68
const multiHeaderBytes = 9

/** Returns a successful reply of the usual length, without content, to a request at the begin of `frame`. */
export function constantReply(frame: Buffer): Buffer {
  const bodyBytes: Readonly<Record<number, number>> = {
    [opcodes.create]: 4 + 24,
    [opcodes.getData]: 4 + 100 + statBytes,
    [opcodes.getChildren]: 4 + 1_000 * (4 + 10),
    [opcodes.multi]: 10 * (multiHeaderBytes + statBytes) + multiHeaderBytes,
  }
  return framed(Buffer.alloc(16 + (bodyBytes[opcodeOf(frame)] ?? statBytes)))
}

/** Returns the opcode of a request, which also identifies its constant reply. */
export function opcodeOf(frames: Buffer, at = 0): number {
  return frames.readInt32BE(at + 8)
}

/** Returns whether the request at the begin of `frame` is a `getData` that sets a watch. */
export function setsWatch(frame: Buffer): boolean {
  return opcodeOf(frame) === opcodes.getData && frame[3 + frame.readInt32BE(0)] === 1
}

/** Returns whether watches report the request at the begin of `frame`. */
export function isSet(frame: Buffer): boolean {
  return opcodeOf(frame) === opcodes.setData
}

/** Reports to a watch that its znode was set. */
export function watchEvent(path: string): Buffer {
  const [dataChanged, connected] = [3, 3]
  const header = [int(xids.watchEvent), Buffer.alloc(8, 0xff), int(0)]
  return framed(Buffer.concat([...header, int(dataChanged), int(connected), bytes(path)]))
}

function createRecord(path: string, data: Buffer, kind: 'persistent' | 'sequential'): Buffer {
  const world = [int(1), int(31), bytes('world'), bytes('anyone')]
  return Buffer.concat([bytes(path), bytes(data), ...world, int(kind === 'sequential' ? 2 : 0)])
}

function setRecord(path: string, data: Buffer): Buffer {
  const anyVersion = int(-1)
  return Buffer.concat([bytes(path), bytes(data), anyVersion])
}

/** One transaction of operations that have the same opcode. */
function multiRequest(opcode: number, records: readonly Buffer[]): Buffer {
  const header = Buffer.concat([int(opcode), flag(false), int(-1)])
  const end = Buffer.concat([int(-1), flag(true), int(-1)])
  return request(opcodes.multi, ...records.flatMap((record) => [header, record]), end)
}

function request(opcode: number, ...fields: readonly Buffer[]): Buffer {
  return framed(Buffer.concat([int(0), int(opcode), ...fields]))
}

function framed(body: Buffer): Buffer {
  return Buffer.concat([int(body.length), body])
}

function int(value: number): Buffer {
  const field = Buffer.alloc(4)
  field.writeInt32BE(value)
  return field
}

function flag(value: boolean): Buffer {
  return Buffer.of(value ? 1 : 0)
}

function bytes(value: string | Buffer): Buffer {
  const content = Buffer.from(value as string)
  return Buffer.concat([int(content.length), content])
}
