/**
 * A proxy in front of a server that can be replaced, with connections that can be cut. It can also make a
 * server look like ZooKeeper 3.5: it refuses newer requests at once, before earlier answers, and closes the
 * connection.
 */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { JuteWriter, opcodeName, wireErrors, writeReplyHeader } from '@conclave/zookeeper'

/** Requests that ZooKeeper has since 3.6. */
const unknown = [
  'addWatch',
  'setWatches2',
  'multiRead',
  'getEphemerals',
  'getAllChildrenNumber',
  'whoAmI',
]

export class SwitchedProxy {
  /** Port for new connections; 0 refuses them. */
  target: number
  /** True if new connections get a server of ZooKeeper 3.5. */
  isOlder: boolean
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #isMute = false

  constructor(target: number, { isOlder = false } = {}) {
    this.target = target
    this.isOlder = isOlder
    this.#server = createServer((socket) => this.#join(socket))
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  listen(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.listen(0, '127.0.0.1', resolve)
    })
  }

  /** Cuts all connections. Data in flight is lost. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#sockets.clear()
  }

  /** Drops all answers until the connections are cut. */
  muteAnswers(): void {
    this.#isMute = true
  }

  close(): void {
    this.cut()
    this.#server.close()
  }

  #join(socket: Socket): void {
    this.#isMute = false
    socket.on('error', () => undefined)
    if (this.target === 0) {
      socket.destroy()
      return
    }
    const other = connect(this.target, '127.0.0.1')
    other.on('error', () => undefined)
    for (const one of [socket, other]) this.#sockets.add(one)
    if (this.isOlder) passOn(socket, other)
    else socket.pipe(other)
    other.on('data', (chunk: Buffer) => {
      if (!this.#isMute) socket.write(chunk)
    })
    socket.once('close', () => other.destroy())
    other.once('close', () => socket.destroy())
  }
}

/**
 * Forwards the requests that ZooKeeper 3.5 knows. A frame has a length, an xid and an opcode; the first one is
 * the handshake.
 */
function passOn(socket: Socket, server: Socket): void {
  let bytes = Buffer.alloc(0)
  let isGreeted = false
  socket.on('data', (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk])
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE(0)) {
      const frame = bytes.subarray(0, 4 + bytes.readInt32BE(0))
      bytes = bytes.subarray(frame.length)
      const name = isGreeted ? opcodeName(frame.readInt32BE(8)) : undefined
      isGreeted = true
      if (name !== undefined && unknown.includes(name)) {
        socket.end(refusal(frame.readInt32BE(4)))
        return
      }
      server.write(frame)
    }
  })
}

function refusal(xid: number): Buffer {
  const writer = new JuteWriter()
  writer.begin()
  writeReplyHeader(writer, xid, -1, wireErrors.unimplemented)
  writer.end()
  return writer.take()
}
