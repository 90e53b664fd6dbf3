/** A peer that is only a socket. It can complete a handshake, and then send any bytes. */
import { connect, type Socket } from 'node:net'
import { encodeFrame, FrameSplitter, frameTypes, type Frame } from '../../src/frame.ts'
import {
  DiallerHandshake,
  protocolVersions,
  type HandshakeSelf,
} from '../../src/handshake/handshake.ts'
import type { Purpose } from '../../src/handshake/hello.ts'
import { dialTls } from '../../src/tcp/secret-tls.ts'

const everyFrame = Object.fromEntries(Object.keys(frameTypes).map((name) => [name, 2 ** 20]))

export class RawPeer {
  /** The start of TLS replaces it. */
  socket: Socket
  readonly frames: Frame[] = []
  readonly #splitter = new FrameSplitter(everyFrame)
  readonly #waiting: (() => void)[] = []
  /** Resolves when the connection is closed. */
  readonly ended: Promise<void>

  constructor(port: number) {
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.#listen()
    this.ended = new Promise((resolve) => {
      this.socket.once('close', () => {
        for (const wake of this.#waiting.splice(0)) wake()
        resolve()
      })
    })
  }

  send(bytes: Uint8Array): void {
    this.socket.write(bytes)
  }

  /** Resolves with the frame at this index once it has arrived. Rejects if the connection ends before. */
  async frame(index: number): Promise<Frame> {
    for (;;) {
      const frame = this.frames[index]
      if (frame !== undefined) return frame
      if (this.socket.destroyed) throw new Error('the connection ended')
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    }
  }

  /** Returns the last frame, which says why the peer was refused or its link was broken. */
  async lastWords(): Promise<Frame | undefined> {
    await this.ended
    return this.frames.at(-1)
  }

  /** Completes the handshake as a peer that knows the secret, including the welcome. */
  async greet(self: HandshakeSelf, to: number, purpose: Purpose, counter: number): Promise<this> {
    const handshake = new DiallerHandshake(self, to, purpose, counter)
    const hello = handshake.open()
    this.send(encodeFrame(hello.name, hello.body))
    for (let index = 0; ; index += 1) {
      const step = handshake.onFrame(await this.frame(index))
      if (step.type === 'refused') throw new Error(step.facts.code)
      if (step.type === 'done') return this
      const answer = (): void => this.send(encodeFrame(step.frame.name, step.frame.body))
      if (step.type === 'start-tls') this.startTls(step.secret, answer)
      else answer()
    }
  }

  startTls(secret: Uint8Array, onVerified: () => void): void {
    this.socket = dialTls(this.socket, secret, onVerified)
    this.#listen()
  }

  #listen(): void {
    this.socket.on('error', () => undefined)
    this.socket.on('data', (chunk: Buffer) => {
      this.#splitter.push(chunk)
      for (let frame = this.#splitter.next(); frame !== null; frame = this.#splitter.next()) {
        this.frames.push(frame)
      }
      for (const wake of this.#waiting.splice(0)) wake()
    })
  }
}

/** Returns our side of a handshake for a raw peer. By default, the boot depends on the id. */
export function rawSelf(id: number, secret: string, boot = `${id}`): HandshakeSelf {
  return {
    identity: { id, ensembleId: 0, configuration: null },
    versions: protocolVersions,
    boot: Buffer.alloc(8, boot).toString('hex'),
    secret: Buffer.from(secret),
    needsTls: true,
    tlsFaultOf: () => null,
    random: (length) => new Uint8Array(length).fill(length),
  }
}

/** Opens both connections of a link as a peer that is only sockets. */
export async function rawLink(
  port: number,
  self: HandshakeSelf,
  to: number,
  counter = 1,
): Promise<{ readonly liveness: RawPeer; readonly data: RawPeer }> {
  const liveness = await new RawPeer(port).greet(self, to, 'liveness', counter)
  const data = await new RawPeer(port).greet(self, to, 'data', counter)
  return { liveness, data }
}
