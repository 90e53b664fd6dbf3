/**
 * The format of a *letter*: the packets that one process sends to another in one row. docs/internals/tunnel.md describes it.
 *
 *   letter:  u8 version | 16 mailbox of the sender | 8 run of the sender | packet ...
 *   packet:  u8 type | 8 connection | u32 sequence number | u32 length | body
 */

/** The index of a type is its number in a letter. */
const packetTypes = [
  'open',
  'accept',
  'data',
  'credit',
  'end',
  'close',
  'reset',
  'keepalive',
] as const
export type PacketType = (typeof packetTypes)[number]

export interface Packet {
  readonly type: PacketType
  /** A random id in hex, which the dialler chooses. */
  readonly connection: string
  /** Counts the packets of one direction from 0, and wraps around. */
  readonly sequence: number
  readonly body: Buffer
}

/** Both in hex. `run` is random for each start, and tells apart the processes that have had one mailbox. */
export interface Sender {
  readonly mailbox: string
  readonly run: string
}

export const idBytes = 8
export const mailboxBytes = 16
const version = 1
const letterHeaderBytes = 1 + mailboxBytes + idBytes
const packetHeaderBytes = 1 + idBytes + 4 + 4

export function encodeLetter({ mailbox, run }: Sender, packets: readonly Packet[]): Buffer {
  const bodyBytes = packets.reduce((sum, { body }) => sum + body.length, 0)
  const letter = Buffer.alloc(letterHeaderBytes + packets.length * packetHeaderBytes + bodyBytes)
  let at = letter.writeUInt8(version)
  at += letter.write(mailbox + run, at, 'hex')
  for (const { type, connection, sequence, body } of packets) {
    at = letter.writeUInt8(packetTypes.indexOf(type), at)
    at += letter.write(connection, at, 'hex')
    at = letter.writeUInt32BE(sequence, at)
    at = letter.writeUInt32BE(body.length, at)
    at += body.copy(letter, at)
  }
  return letter
}

/** Returns `null` for bytes that are no letter of this version. Anybody with the right to insert can write a row. */
export function decodeLetter(letter: Buffer): { sender: Sender; packets: Packet[] } | null {
  if (letter.length < letterHeaderBytes || letter[0] !== version) return null
  const packets: Packet[] = []
  for (let at = letterHeaderBytes; at < letter.length;) {
    const bodyAt = at + packetHeaderBytes
    if (bodyAt > letter.length) return null
    const type = packetTypes[letter.readUInt8(at)]
    const end = bodyAt + letter.readUInt32BE(bodyAt - 4)
    if (type === undefined || end > letter.length) return null
    packets.push({
      type,
      connection: letter.toString('hex', at + 1, at + 1 + idBytes),
      sequence: letter.readUInt32BE(bodyAt - 8),
      body: letter.subarray(bodyAt, end),
    })
    at = end
  }
  const mailbox = letter.toString('hex', 1, 1 + mailboxBytes)
  const run = letter.toString('hex', 1 + mailboxBytes, letterHeaderBytes)
  return { sender: { mailbox, run }, packets }
}
