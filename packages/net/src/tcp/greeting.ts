/**
 * A *greeting* drives the handshake on a new connection, within a deadline. It accepts only handshake frames of limited
 * size, so unauthenticated data never reaches the message codec. It also starts the TLS of the secret, so a connection is
 * encrypted before its next owner gets it.
 */
import type { Socket } from 'node:net'
import type { CancelTimer, Clock } from '@conclave/runtime'
import { Connection, type ConnectionOwner } from './connection.ts'
import { encodeFrame, type Frame, type FrameLimits } from '../frame.ts'
import type {
  AcceptorHandshake,
  RemoteHello,
  DiallerHandshake,
  HandshakeStep,
} from '../handshake/handshake.ts'
import { encodeRefusal } from '../handshake/hello.ts'
import { maxHandshakeBytes } from '../limits.ts'
import type { ProtocolError } from '../protocol-error.ts'
import type { RefusalCode, RefusalFacts } from '../refusal.ts'
import { acceptTls, dialTls } from './secret-tls.ts'

/** How a greeting ends: with exactly one of these, once. */
export type GreetingEnd =
  /**
   * The other side has proved its identity. Reading is paused until the connection has a new owner, and the accepting
   * side must still call `welcome`.
   */
  | { readonly type: 'proved'; readonly remote: RemoteHello }
  /** One side has refused the other. The connection is being closed. */
  | { readonly type: 'refused'; readonly facts: RefusalFacts }
  /** The network has closed the connection. Neither side made a mistake. */
  | { readonly type: 'ended'; readonly reason: string }

export interface GreetingOptions {
  readonly socket: Socket
  readonly address: string
  readonly handshake: DiallerHandshake | AcceptorHandshake
  readonly clock: Clock
  readonly deadlineMs: number
  /** Time for a refusal to reach the other side. */
  readonly farewellMs: number
  /** Builds the details of a refusal that does not come from the handshake, such as a timeout. */
  readonly factsOf: (code: RefusalCode) => RefusalFacts
  readonly onEnd: (greeting: Greeting, end: GreetingEnd) => void
}

/** The frames that are accepted before the other side has proved its identity. */
const handshakeFrames: FrameLimits = {
  hello: maxHandshakeBytes,
  challenge: maxHandshakeBytes,
  proof: maxHandshakeBytes,
  'start-tls': maxHandshakeBytes,
  welcome: maxHandshakeBytes,
  refusal: maxHandshakeBytes,
}

export class Greeting implements ConnectionOwner {
  readonly connection: Connection
  readonly #options: GreetingOptions
  readonly #cancelDeadline: CancelTimer
  /** The last frame of the acceptor, until it is sent. */
  #welcome: Uint8Array | null = null
  #over = false

  constructor(options: GreetingOptions) {
    this.#options = options
    const { socket, address, clock, handshake } = options
    this.connection = new Connection(socket, address, handshakeFrames, this)
    this.#cancelDeadline = clock.after(options.deadlineMs, () => {
      this.#refuse('HANDSHAKE_TIMEOUT')
    })
    if ('open' in handshake) this.#send(handshake.open())
  }

  /** Sends the last frame of the acceptor. From then on, the other side uses the connection. */
  welcome(): void {
    if (this.#welcome !== null) this.connection.write([this.#welcome])
    this.#welcome = null
  }

  /** Closes the connection and tells the other side why. Ends the greeting. */
  refuse(step: HandshakeStep): void {
    this.#over = true
    this.#cancelDeadline()
    if (step.type === 'refused' && step.frame !== null) this.#send(step.frame)
    this.connection.end(this.#options.clock, this.#options.farewellMs)
  }

  /** Closes the connection without notice. No more events follow. */
  abandon(): void {
    this.#over = true
    this.#cancelDeadline()
    this.connection.destroy()
  }

  onReadable(): void {
    while (!this.#over) {
      const frame = this.connection.next()
      if (frame === null) return
      this.#onStep(this.#options.handshake.onFrame(frame))
    }
  }

  onFault(error: ProtocolError): void {
    if (error.code === 'FRAME_TRUNCATED') this.onEnded(error.message)
    else if (error.code === 'TLS_UNEXPECTED') this.#answerTls()
    else this.#refuse('NOT_A_PEER')
  }

  onEnded(reason: string): void {
    this.#finish({ type: 'ended', reason })
    this.connection.destroy()
  }

  #onStep(step: HandshakeStep): void {
    switch (step.type) {
      case 'continue':
        return this.#send(step.frame)
      case 'start-tls':
        return this.#startTls(step.secret, step.frame)
      case 'done':
        if (step.frame !== null) this.#welcome = encodeFrame(step.frame.name, step.frame.body)
        this.connection.hold()
        this.#finish({ type: 'proved', remote: step.remote })
        return
      case 'refused':
        this.refuse(step)
        this.#options.onEnd(this, { type: 'refused', facts: step.facts })
    }
  }

  #send({ name, body }: Frame): void {
    this.connection.write([encodeFrame(name, body)])
  }

  #startTls(secret: Uint8Array, frame: Frame): void {
    const isDialler = 'open' in this.#options.handshake
    const onError = ({ code, syscall }: NodeJS.ErrnoException): void => {
      // A failure of the network is no refusal.
      if (syscall === undefined && code !== 'ECONNRESET') this.#refuse('ENCRYPTION_FAILED', code)
    }
    if (!isDialler) this.#send(frame)
    try {
      this.connection.encrypt((socket) => {
        const secure = isDialler
          ? dialTls(socket, secret, () => this.#send(frame))
          : acceptTls(socket, secret)
        return secure.once('error', onError)
      })
    } catch (error) {
      this.#refuse('ENCRYPTION_FAILED', (error as NodeJS.ErrnoException).code)
    }
  }

  /** Answers without TLS, which shows the other side that we do not use it. */
  #answerTls(): void {
    const facts = this.#options.factsOf('TLS_MISMATCH')
    const body = encodeRefusal(facts.code, facts.ourVersions)
    this.#onStep({ type: 'refused', facts, frame: { name: 'refusal', body } })
  }

  #refuse(code: RefusalCode, systemError?: string): void {
    if (this.#over) return
    const facts = { ...this.#options.factsOf(code), ...(systemError && { systemError }) }
    this.#finish({ type: 'refused', facts })
    this.connection.destroy()
  }

  #finish(end: GreetingEnd): void {
    if (this.#over) return
    this.#over = true
    this.#cancelDeadline()
    this.#options.onEnd(this, end)
  }
}
