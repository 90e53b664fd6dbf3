/** Writes small files in the formats of Apache ZooKeeper. `npm run suite -- listed import` uses those of real servers. */
import { adler32 } from '@conclave/zookeeper'

function int(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

function long(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes
}

const sized = (bytes: Buffer): Buffer => Buffer.concat([int(bytes.length), bytes])
const text = (value: string): Buffer => sized(Buffer.from(value))
const header = (magic: string): Buffer => Buffer.concat([Buffer.from(magic), int(2), long(0)])
const aclOf = (scheme: string, id: string): Buffer[] => [int(1), int(31), text(scheme), text(id)]

export interface Stored {
  readonly path: string
  readonly data?: string
  readonly zxid?: number | bigint
  readonly createCount?: number
  /** -1 is the open list, 1 a list of the scheme `kerberos`; others are missing. */
  readonly aclKey?: number
  readonly owner?: bigint
}

/** The root is `''`. */
export function snapshotOf(znodes: readonly Stored[]): Buffer {
  const records = znodes.flatMap((znode) => {
    const { path, data = '', zxid = 0, createCount = 0, aclKey = -1, owner = 0 } = znode
    const stat = [long(zxid), long(zxid), long(1), long(1), int(0), int(createCount), int(0)]
    return [text(path), text(data), long(aclKey), ...stat, long(owner), long(zxid)]
  })
  const acls = [int(1), long(1), ...aclOf('kerberos', 'ann')]
  const body = Buffer.concat([header('ZKSN'), int(0), ...acls, ...records, text('/')])
  return Buffer.concat([body, long(adler32(body)), text('/')])
}

export type Txn = readonly [opcode: number, ...fields: Buffer[]]

export const session = 0x0100_0000_0000_0007n

export function create(path: string, data: string, count: number, isEphemeral = false): Txn {
  const acl = aclOf('world', 'anyone')
  return [1, text(path), text(data), ...acl, Buffer.of(Number(isEphemeral)), int(count)]
}

export const remove = (path: string): Txn => [2, text(path)]
export const set = (path: string, data: string, version: number): Txn => [
  5,
  text(path),
  text(data),
  int(version),
]
export const beginSession: Txn = [-10, int(30_000)]
export const closeSession: Txn = [-11]
export const refusal: Txn = [-1, int(-101)]

export function multi(...parts: Txn[]): Txn {
  const packed = parts.flatMap(([opcode, ...fields]) => [int(opcode), sized(Buffer.concat(fields))])
  return [14, int(parts.length), ...packed]
}

/** Without the zeros that follow in a real file. */
export function logOf(firstZxid: number, txns: readonly Txn[]): Buffer {
  const records = txns.flatMap(([opcode, ...fields], at) => {
    const stamp = [long(session), int(at), long(firstZxid + at), long(2)]
    const txn = Buffer.concat([...stamp, int(opcode), ...fields])
    return [long(adler32(txn)), sized(txn), Buffer.from('B')]
  })
  return Buffer.concat([header('ZKLG'), ...records])
}
