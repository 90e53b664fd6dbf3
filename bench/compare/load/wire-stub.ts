/**
 * A server that answers every request at once with constant bytes. It shows the highest rate that wire-load.ts
 * can produce.
 */
import { createServer, type Socket } from 'node:net'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import {
  connectResponse,
  constantReply,
  isSet,
  opcodeOf,
  setsWatch,
  watchEvent,
} from './wire-frames.ts'

/** Number of equal replies in one buffer: a single copy and write answer all requests of one read. */
const inOnePiece = 1_024
/** The equal replies, by opcode. */
const pieces = new Map<number, { readonly bytes: number; readonly piece: Buffer }>()
const watching = new Set<Socket>()

/** Returns replies to requests of one kind. `begins` has the offset of each, whose xid is copied. */
function answersTo(frames: Buffer, begins: readonly number[]): Buffer {
  const first = frames.subarray(begins[0])
  const opcode = opcodeOf(first)
  let found = pieces.get(opcode)
  if (found === undefined) {
    const reply = constantReply(first)
    found = { bytes: reply.length, piece: Buffer.alloc(reply.length * inOnePiece, reply) }
    pieces.set(opcode, found)
  }
  const { bytes, piece } = found
  const answers = Buffer.from(piece.subarray(0, bytes * begins.length))
  for (const [index, at] of begins.entries())
    frames.copy(answers, index * bytes + 4, at + 4, at + 8)
  return answers
}

/** Returns the offsets of the first complete requests that have one opcode, and their end. A ping can lie between others. */
function equalRequests(frames: Buffer): number[] {
  const begins = [0]
  for (let at = 0; begins.length <= inOnePiece && frames.length - at >= 4; begins.push(at)) {
    const end = at + 4 + frames.readInt32BE(at)
    if (end > frames.length || opcodeOf(frames, at) !== opcodeOf(frames)) break
    at = end
  }
  return begins
}

/** Remembers a watch, or reports a change to all of them. */
function serveWatches(socket: Socket, frame: Buffer): void {
  if (setsWatch(frame)) watching.add(socket)
  if (watching.size === 0 || !isSet(frame)) return
  const event = watchEvent('/watched')
  for (const one of watching) one.write(event)
  watching.clear()
}

const server = createServer((socket) => {
  let rest: Buffer = Buffer.alloc(0)
  let isConnected = false
  socket.setNoDelay(true)
  socket.on('error', () => undefined)
  socket.on('data', (bytes: Buffer) => {
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
    for (let begins = equalRequests(rest); begins.length > 1; begins = equalRequests(rest)) {
      const end = begins.pop()
      if (isConnected) {
        serveWatches(socket, rest)
        socket.write(answersTo(rest, begins))
      } else socket.write(connectResponse())
      isConnected = true
      rest = rest.subarray(end)
    }
  })
})

answerRequests(async ({ port }: { readonly port: number }) => {
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  return 'ready'
})
