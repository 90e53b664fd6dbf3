/**
 * The first message of each side on a connection: its identity, the peer that it wants to reach, and its
 * versions. The layout is fixed, not msgpack, because it is read before anything is proved:
 *
 *   8 magic | u16 lowest version, u16 highest | u8 lane | u8 from | u8 to | u8 kind
 *   | u64 ensemble id | u64 configuration version | 8 boot | u32 counter | 32 nonce
 *
 * Big-endian. These fields are the same in every version. A later version may add bytes after them:
 * earlier versions ignore those bytes, and the proof covers them too. A peer with discovery adds its
 * directory id, 16 bytes. Since 0.14.0, 12 bytes follow: a hash each of the environment's platform, id and preview. They are too
 * few to pass for a directory id, so the length shows which of the two are there.
 *
 * Clients and relays have the lane of a probe, and differ in `kind`.
 */
import { hash } from 'node:crypto'
import type { DirectoryId, EnsembleId, Environment, PeerId } from '@conclave/core/internal'
import { refusalCodeOf, refusalCodes, type RefusalCode, type VersionRange } from '../refusal.ts'

/**
 * The purpose of a connection. A link between two peers has two connections: `liveness` for heartbeats and votes, and
 * `data`. A `knock` asks the other side to dial back. A `probe` asks for the other side's state, for discovery.
 * A `client` is a process without a peer, which then speaks ZooKeeper's protocol on the connection. A `relay` carries
 * direct channels between two peers, and a `relay-client` between a client and a peer.
 */
export type Purpose = 'liveness' | 'data' | 'knock' | 'probe' | 'client' | 'relay' | 'relay-client'

/** Returns true if the dialler has no server id, and accepts whichever peer is at the address. */
export function isAnonymous(purpose: Purpose): boolean {
  return purpose === 'probe' || isClient(purpose)
}

export function isClient(purpose: Purpose): boolean {
  return purpose === 'client' || purpose === 'relay-client'
}

/** Identifies a link: by the process that it belongs to, and by its number there. */
export interface Incarnation {
  /** Random hexadecimal digits, chosen when the transport was opened. */
  readonly boot: string
  /** Increases with every link that the dialling side attempts. */
  readonly counter: number
}

export interface Hello {
  readonly versions: VersionRange
  readonly purpose: Purpose
  readonly from: PeerId
  readonly to: PeerId
  readonly ensembleId: EnsembleId
  readonly configurationVersion: number
  /** `boot` is from the sender, `counter` from the dialling side. */
  readonly incarnation: Incarnation
  readonly nonce: Uint8Array
  readonly directoryId?: DirectoryId | undefined
  /** The result of `hashed`. `undefined` if the sender does not say, as in 0.13.0. */
  readonly environment?: Environment | undefined
}

export const nonceBytes = 32
export const bootBytes = 8
const magic = Buffer.from('CONCLAVE', 'latin1')
const helloBytes = 44 + nonceBytes
const purposes: readonly Purpose[] = ['liveness', 'data', 'knock', 'probe']
const kinds: readonly Purpose[] = ['probe', 'client', 'relay', 'relay-client']
const directoryIdBytes = 16
const hashBytes = 4
const environmentBytes = 3 * hashBytes
const emptyHash = '00'.repeat(hashBytes)

/** Returns an environment that compares like the given one, and has no text that could reach the other side's log. */
export function hashed({ platform, id, preview }: Environment): Environment {
  const hashOf = (text: string): string => text && hash('sha256', text).slice(0, 2 * hashBytes)
  return { platform: hashOf(platform), id: hashOf(id), preview: hashOf(preview) }
}

export function encodeHello(hello: Hello): Uint8Array {
  const bytes = Buffer.alloc(helloBytes)
  magic.copy(bytes)
  bytes.writeUInt16BE(hello.versions.min, 8)
  bytes.writeUInt16BE(hello.versions.max, 10)
  bytes.writeUInt8(purposes.indexOf(kinds.includes(hello.purpose) ? 'probe' : hello.purpose), 12)
  bytes.writeUInt8(hello.from, 13)
  bytes.writeUInt8(hello.to, 14)
  bytes.writeUInt8(Math.max(0, kinds.indexOf(hello.purpose)), 15)
  bytes.writeBigUInt64BE(BigInt(hello.ensembleId), 16)
  bytes.writeBigUInt64BE(BigInt(hello.configurationVersion), 24)
  bytes.write(hello.incarnation.boot, 32, bootBytes, 'hex')
  bytes.writeUInt32BE(hello.incarnation.counter, 40)
  bytes.set(hello.nonce, 44)
  const { directoryId = '', environment } = hello
  const hashes = environment ? [environment.platform, environment.id, environment.preview] : []
  const optional = directoryId + hashes.map((one) => one || emptyHash).join('')
  return Buffer.concat([bytes, Buffer.from(optional, 'hex')])
}

/** Reads a hello. Returns `null` if the sender is not a peer. */
export function decodeHello(body: Uint8Array): Hello | null {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length)
  if (bytes.length < helloBytes || !bytes.subarray(0, magic.length).equals(magic)) return null
  const versions = { min: bytes.readUInt16BE(8), max: bytes.readUInt16BE(10) }
  const lane = purposes[bytes.readUInt8(12)]
  const purpose = lane === 'probe' ? (kinds[bytes.readUInt8(15)] ?? lane) : lane
  const from = bytes.readUInt8(13)
  const ensembleId = Number(bytes.readBigUInt64BE(16))
  const configurationVersion = Number(bytes.readBigUInt64BE(24))
  if (purpose === undefined || versions.min > versions.max) return null
  if (from === 0 && !isAnonymous(purpose)) return null
  if (!Number.isSafeInteger(ensembleId) || !Number.isSafeInteger(configurationVersion)) return null
  return {
    versions,
    purpose,
    from,
    to: bytes.readUInt8(14),
    ensembleId,
    configurationVersion,
    incarnation: {
      boot: bytes.toString('hex', 32, 32 + bootBytes),
      counter: bytes.readUInt32BE(40),
    },
    nonce: Uint8Array.prototype.slice.call(body, 44, helloBytes),
    ...decodeOptional(bytes.subarray(helloBytes)),
  }
}

function decodeOptional(bytes: Buffer): Pick<Hello, 'directoryId' | 'environment'> {
  const start = bytes.length < directoryIdBytes ? 0 : directoryIdBytes
  const hashAt = (index: number): string => {
    const digits = bytes.toString('hex', start + index * hashBytes, start + (index + 1) * hashBytes)
    return digits === emptyHash ? '' : digits
  }
  return {
    ...(start > 0 && { directoryId: bytes.toString('hex', 0, start) }),
    ...(bytes.length >= start + environmentBytes && {
      environment: { platform: hashAt(0), id: hashAt(1), preview: hashAt(2) },
    }),
  }
}

/** Returns a refusal for the other side: a code, and the versions that we support. */
export function encodeRefusal(code: RefusalCode, versions: VersionRange): Uint8Array {
  const bytes = Buffer.alloc(5)
  bytes.writeUInt8(refusalCodes[code])
  bytes.writeUInt16BE(versions.min, 1)
  bytes.writeUInt16BE(versions.max, 3)
  return bytes
}

/** Decodes the other side's refusal. Tolerates a truncated body. */
export function decodeRefusal(body: Uint8Array): {
  readonly code: RefusalCode
  readonly versions: VersionRange | null
} {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length)
  const code = refusalCodeOf(bytes[0] ?? 0)
  if (bytes.length < 5) return { code, versions: null }
  return { code, versions: { min: bytes.readUInt16BE(1), max: bytes.readUInt16BE(3) } }
}
