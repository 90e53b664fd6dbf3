/**
 * Connects one Socket.IO server with the others, for all its namespaces. A topic or direct channels carry the messages, and a group
 * tracks which servers are alive. So a namespace costs nothing in the ensemble, and there are no heartbeats.
 *
 * With Socket.IO's connection state recovery, a starting server first *replays* the topic's history, to learn what
 * reconnecting clients may have missed. It publishes an empty message, a *mark*, and has caught up when it reads that.
 */
import { randomBytes } from 'node:crypto'
import { CoordinationError, type Session } from '@conclave/core'
import { childPath, messageOf } from '@conclave/core/internal'
import {
  Deadline,
  DirectChannels,
  encodeName,
  Group,
  housekeeping,
  systemClock,
  type App,
  type AppHealth,
  type Member,
  type Subscription,
  type Topic,
  type Work,
} from '@conclave/recipes'
import { DirectCarrier } from './direct-carrier.ts'
import { Seal, type Sealed } from './seal.ts'
import { decode, encode } from './wire.ts'

/** A part of a message. `to` is null for all servers. */
export type Part = readonly [
  from: string,
  to: string | null,
  index: number,
  count: number,
  bytes: Uint8Array,
]

/** Messages are split into parts of this size, to stay below the topic's size limit. */
export const partBytes = 512 * 1024
/** The most bytes for `recoveryAddress` that may be uncommitted, and what each part costs besides its bytes. */
const maxRecoveryBytes = 32 * 1024 * 1024
const pendingPartBytes = 256
/** The longest wait for the ensemble when a server starts or closes. */
export const maxWaitMs = 3_000

/** The address of all servers with connection state recovery. Other servers ignore messages sent to it. */
export const recoveryAddress = 'recovery'
const mark = encode({ type: 'mark' }, false)

/** The server that gets a message. With its public key, the message is encrypted. */
export interface Address {
  readonly server: string
  readonly key?: string | undefined
}

/** Hears why a message was not sent. */
export type OnFailed = (error: unknown) => void

/** The first letter of a server's id tells the others its carrier. */
const idLetters = { direct: 'x', topic: 't' }

/** A message, as it was read from the topic. */
export interface Envelope {
  readonly message: unknown
  readonly from: string
  readonly to: string | null
  readonly offset: string
  readonly size: number
}

/** The callbacks through which a link notifies its server. */
export interface LinkListener {
  /**
   * Set with connection state recovery. Receives every message that is addressed to all servers or to
   * `recoveryAddress`, including the replayed ones, before `onMessage` does.
   */
  readonly recovery: { onRead(envelope: Envelope): void } | undefined
  onMessage(message: unknown, from: string): void
  /** These servers have closed, or their sessions have ended. */
  onLeft(servers: readonly string[]): void
  /** Messages are missing. */
  onGap(): void
  /** The app is about to close, and the link with it. What is sent during this call is still flushed. */
  onAppClosing(): void
}

export class Link {
  /** The ids of the other subscribed servers. */
  others: ReadonlySet<string> = new Set()
  /**
   * The emit-only servers: they have no clients or listeners, so requests do not wait for them. Their group weight is
   * 0.
   */
  emitters: ReadonlySet<string> = new Set()
  /** The servers that use the other kind of carrier, and so hear nothing from this one. */
  strangers: readonly string[] = []
  /** False until `others` was read for the first time. */
  isKnown = false
  /** Our session timeout, as an estimate of how long the ensemble needs to detect another server's crash. */
  sessionTimeoutMs = 0
  /** Resolves when this server has subscribed and knows the other servers, or after `maxWaitMs`. */
  readonly started: Promise<unknown>
  readonly seal = new Seal()
  readonly id: string
  readonly isDirect: boolean
  readonly #app: App
  readonly #name: string
  readonly #carrier: Topic<Part> | DirectCarrier<Part>
  readonly hasParser: boolean
  readonly #listener: LinkListener
  readonly #work: Pick<Work, 'stop'>
  readonly #cancelBeforeClosing: () => void
  /** For each sender, the parts received so far of its incomplete message. */
  readonly #incompleteMessages = new Map<string, Uint8Array[]>()
  /** Callbacks queued until `started` resolves; `undefined` afterwards. */
  #queuedUntilStart: (() => void)[] | undefined = []
  /** Resolves once this server has announced that it answers requests; `undefined` while it is emit-only. */
  #serving: Promise<unknown> | undefined
  /** Tells the other servers that this one answers requests now. Only set if it has joined as an emitter. */
  #announceServing: (() => Promise<void>) | undefined
  #events: Subscription<Part> | undefined
  /** Set while the link replays the topic's history, which ends at the link's own first message. */
  #endReplay: (() => void) | undefined
  #replayed = Promise.resolve()
  #lastSent: Promise<unknown> = Promise.resolve()
  #leaving: Promise<void> | undefined
  #lastFailure: string | undefined
  #recoveryBytes = 0

  constructor(
    app: App,
    name: string,
    carrier: Topic<Part> | DirectChannels<Part>,
    hasParser: boolean,
    listener: LinkListener,
  ) {
    this.#app = app
    this.#name = name
    this.isDirect = carrier instanceof DirectChannels
    // Offsets for recovery hold an id of 16 characters.
    this.id =
      idLetters[this.isDirect ? 'direct' : 'topic'] + randomBytes(8).toString('hex').slice(1)
    this.#carrier = carrier instanceof DirectChannels ? this.#listenTo(carrier) : carrier
    this.hasParser = hasParser
    this.#listener = listener
    const { promise: started, resolve: onStarted } = Promise.withResolvers<void>()
    this.#work = app.eachSessionOfAdapter(`adapter ${name}`, (session, signal) =>
      this.#run(session, signal, onStarted),
    )
    this.#cancelBeforeClosing = app.beforeClosing(() => listener.onAppClosing())
    this.started = withMaxWait(started).then(() => {
      const queued = this.#queuedUntilStart ?? []
      this.#queuedUntilStart = undefined
      for (const act of queued) act()
    })
  }

  get state(): AppHealth['state'] {
    return this.#app.health().state
  }

  /** Makes the other servers wait for the answers of this one from now on. */
  serve(): Promise<unknown> {
    // Ignore a failure: if the session has ended, the next one joins the group as a server that answers (weight 1).
    return (this.#serving ??= withMaxWait(
      Promise.resolve(this.#announceServing?.().catch(() => undefined)),
    ))
  }

  /** Calls `act` once this server has started. Later messages wait behind it, and so keep their order. */
  whenStarted(act: () => void): void {
    if (this.#queuedUntilStart === undefined) act()
    else this.#queuedUntilStart.push(act)
  }

  /** Resolves with true when the message is committed, or with false when its failure is reported. */
  send(message: object, to?: Address, onFailed?: OnFailed): Promise<boolean> {
    const bytes = this.encode(message, to, onFailed)
    return bytes === undefined ? Promise.resolve(false) : this.sendEncoded(bytes, to, onFailed)
  }

  /** Returns `undefined` after it has reported a failure. */
  encode(message: object, to?: Address, onFailed?: OnFailed): Buffer | undefined {
    try {
      const bytes = encode(message, this.hasParser)
      return to?.key === undefined ? bytes : encode(this.seal.close(bytes, to.key), false)
    } catch (cause) {
      const error = this.reportUnencodable(cause)
      onFailed?.(error)
      return undefined
    }
  }

  sendEncoded(bytes: Buffer, to?: Address, onFailed?: OnFailed): Promise<boolean> {
    const publish = (): Promise<boolean> => this.#publish(bytes, to?.server ?? null, onFailed)
    return (this.#lastSent = this.#queuedUntilStart?.length
      ? new Promise<boolean>((resolve) => this.whenStarted(() => resolve(publish())))
      : publish())
  }

  /** Sends a part of a direct reply. The caller paces the parts, and sends them in their order. */
  sendPart(part: Part, onFailed?: OnFailed): void {
    const carrier = this.#carrier as DirectCarrier<Part>
    const publish = (): Promise<void> => carrier.publish(part, part[1])
    this.#lastSent = housekeeping(publish).then(this.#onSent, this.#failingWith(onFailed))
  }

  report(error: unknown): void {
    this.#app.reportError(error, `adapter ${this.#name}`)
  }

  reportUnencodable(cause: unknown): CoordinationError {
    const text = `a message of Socket.IO cannot be sent to the other servers: ${messageOf(cause)}; emit, and keep in socket.data, only what JSON can hold, and binary data`
    const error = new CoordinationError('BAD_ARGUMENT', text, { cause })
    this.report(error)
    return error
  }

  /** Returns the error that says why `strangers` hear nothing. */
  strangersError(): CoordinationError {
    const text = `this Socket.IO server has direct: ${this.isDirect}, and ${this.strangers.length} of the others have direct: ${!this.isDirect}, so broadcasts and requests do not pass between them; give all servers the same value`
    return new CoordinationError('BAD_OPTION', text)
  }

  async close(): Promise<void> {
    this.#cancelBeforeClosing()
    const stopped = this.#lastSent.then(() => this.#work.stop())
    await withMaxWait(stopped.then(() => this.#leaving?.catch(() => undefined)))
    void this.#work.stop()
    if (this.#carrier instanceof DirectCarrier) this.#carrier.close()
    this.#onServers([])
  }

  #listenTo(channels: DirectChannels<Part>): DirectCarrier<Part> {
    const carrier = new DirectCarrier(channels, this.id, {
      // A direct message is never replayed, and its bytes are this listener's own. Whole ones can come between the parts of a reply.
      onMessage: (part) => {
        const [from, , , count, { buffer, byteOffset, length }] = part
        if (from === this.id) return
        const whole = count === 1 ? Buffer.from(buffer, byteOffset, length) : this.#join(part)
        if (whole !== undefined) this.#listener.onMessage(this.#decode(whole), from)
      },
      onGap: (reason) => this.#onGap(reason),
    })
    // Do not wait for a session. `#run` reports a failure.
    void carrier.listen()
    return carrier
  }

  /** This server's own sockets get a broadcast in any case, so it does not depend on the ownership of its caller. */
  #publish(bytes: Buffer, to: string | null, onFailed?: OnFailed): Promise<boolean> {
    return housekeeping(() => this.#publishParts(bytes, to, this.#failingWith(onFailed)))
  }

  #failingWith(onFailed: OnFailed | undefined): (error: unknown) => false {
    return (error) => {
      this.#reportFailure(error)
      onFailed?.(error)
      return false
    }
  }

  #publishParts(
    bytes: Buffer,
    to: string | null,
    fail: (error: unknown) => false,
  ): Promise<boolean> {
    const carrier = this.#carrier
    if (carrier instanceof DirectCarrier)
      return carrier.publish([this.id, to, 0, 1, bytes], to).then(this.#onSent, fail)
    const count = Math.ceil(bytes.length / partBytes)
    const sent: Promise<boolean>[] = []
    for (let index = 0; index < count; index += 1) {
      const part = bytes.subarray(index * partBytes, (index + 1) * partBytes)
      const message: Part = [this.id, to, index, count, part]
      const publishing =
        to === recoveryAddress
          ? this.#publishForRecovery(carrier, message)
          : carrier.publish(message)
      sent[index] = publishing.then(this.#onSent, fail)
    }
    return sent.reduce(async (earlier, last) => (await last) && earlier)
  }

  /** Publishes within a backlog of its own, so that recovery never takes the room of a broadcast. */
  async #publishForRecovery(topic: Topic<Part>, message: Part): Promise<string> {
    const bytes = message[4].length + pendingPartBytes
    if (this.#recoveryBytes + bytes > maxRecoveryBytes) {
      const text = `${this.#recoveryBytes} bytes for Socket.IO's connection state recovery wait for the ensemble, and the limit is ${maxRecoveryBytes}: a client that loses its connection now may not recover; emit less to single sockets, or as volatile`
      throw new CoordinationError('BUSY', text, { path: topic.path })
    }
    this.#recoveryBytes += bytes
    try {
      return await topic.publishUnmetered(message)
    } finally {
      this.#recoveryBytes -= bytes
    }
  }

  /** Reads the topic and tracks the other servers for the duration of one session. Resumes at the last offset. */
  async #run(session: Session, signal: AbortSignal, onStarted: () => void): Promise<void> {
    const carrier = this.#carrier
    if (carrier instanceof DirectCarrier) {
      this.sessionTimeoutMs = session.timeoutMs
      await new Deadline({ signal }, systemClock, 'the adapter').awaitAtMost(carrier.listen())
      signal.throwIfAborted()
      return this.#trackServers(session, signal, onStarted)
    }
    const failed = new AbortController()
    const either = AbortSignal.any([signal, failed.signal])
    // Subscribe before joining the group, so that other servers only wait for a server that receives their requests.
    let since = this.#events?.offset
    if (since === undefined && this.#listener.recovery !== undefined) {
      since = 'oldest'
      this.#replayed = new Promise((resolve) => (this.#endReplay = resolve))
    }
    const events = await carrier.subscribe({ since, signal: either, timeoutMs: Infinity })
    this.#events = events
    this.sessionTimeoutMs = session.timeoutMs
    const loops = [this.#listen(events), this.#trackServers(session, either, onStarted)]
    await Promise.all(loops).finally(() => {
      failed.abort()
      return Promise.allSettled(loops)
    })
  }

  /** Waits for the end of the replay, joins the group of servers, and follows its members until `signal` aborts. */
  async #trackServers(session: Session, signal: AbortSignal, onKnown: () => void): Promise<void> {
    const folder = childPath(this.#app.path, 'socket.io')
    const group = new Group(session, childPath(folder, encodeName(this.#name, 'an adapter')))
    // Without a quorum these writes block. Stop waiting on abort, or `app.close()` would see a hung callback.
    const untilAborted = new Deadline({ signal }, systemClock, 'the adapter')
    if (this.#endReplay !== undefined && !(this.#carrier instanceof DirectCarrier)) {
      await this.#carrier.publish([this.id, recoveryAddress, 0, 1, mark], {
        signal,
        timeoutMs: Infinity,
      })
      await untilAborted.awaitAtMost(this.#replayed)
      signal.throwIfAborted()
    }
    const details = { name: this.#app.id, data: this.id }
    const joining = group.join({ ...details, weight: this.#serving === undefined ? 0 : 1 })
    this.#announceServing = async () => (await joining).update(details)
    try {
      await untilAborted.awaitAtMost(joining)
      const changes = group.changes({ signal })
      while ((await changes.next()).done !== true) {
        this.#onServers(await group.members({ signal }))
        this.isKnown = true
        onKnown()
      }
    } finally {
      this.#leaving = joining.then((membership) => membership.leave())
      await untilAborted.awaitAtMost(this.#leaving)
    }
  }

  #onServers(members: readonly Member[]): void {
    const idOf = ({ data }: Member): string => String(data)
    const servers = members.map(idOf)
    const left = [...this.others].filter((server) => !servers.includes(server))
    this.others = new Set(servers.filter((server) => server !== this.id))
    this.emitters = new Set(members.filter(({ weight }) => weight === 0).map(idOf))
    const hadStrangers = this.strangers.length > 0
    const otherLetter = idLetters[this.isDirect ? 'topic' : 'direct']
    this.strangers = servers.filter((server) => server.startsWith(otherLetter))
    if (!hadStrangers && this.strangers.length > 0) this.report(this.strangersError())
    for (const server of left) this.#incompleteMessages.delete(server)
    this.#listener.onLeft(left)
  }

  async #listen(events: Subscription<Part>): Promise<void> {
    for await (const event of events) {
      try {
        if (event.type === 'message') this.#onPart(event.message, event.offset)
        else this.#onGap(event.reason)
      } catch (error) {
        // An application's listener has thrown, or the message is not in our format.
        this.report(error)
      }
    }
  }

  /**
   * Collects the parts of a message, and passes it on once complete. `onMessage` gets only live messages from other
   * servers, while `recovery` also gets this server's own and the replayed ones.
   */
  #onPart(part: Part, offset: string): void {
    const [from, to] = part
    if (from === this.id) this.#onReplayed()
    const recovery = to === null || to === recoveryAddress ? this.#listener.recovery : undefined
    const isDelivered = from !== this.id && (to === null || to === this.id) && !this.#endReplay
    if (!isDelivered && recovery === undefined) return
    const whole = this.#join(part)
    if (whole === undefined) return
    const message = this.#decode(whole)
    recovery?.onRead({ message, from, to, offset, size: whole.length })
    if (isDelivered) this.#listener.onMessage(message, from)
  }

  /** Returns the message that this part completes. */
  #join([from, , index, count, bytes]: Part): Buffer | undefined {
    const parts = index === 0 ? [] : (this.#incompleteMessages.get(from) ?? [])
    this.#incompleteMessages.delete(from)
    // An earlier part failed to publish, and the sender has reported that. Drop the message.
    if (parts.length !== index) return undefined
    if (parts.push(bytes) === count) return Buffer.concat(parts)
    this.#incompleteMessages.set(from, parts)
    return undefined
  }

  #onReplayed(): void {
    this.#endReplay?.()
    this.#endReplay = undefined
  }

  #decode(bytes: Buffer): unknown {
    const message = decode(bytes, this.hasParser) as Sealed | { readonly type: unknown }
    if (message.type !== 'sealed') return message
    return decode(this.seal.open(message as Sealed), this.hasParser)
  }

  #onGap(reason: string): void {
    this.#incompleteMessages.clear()
    if (this.#endReplay !== undefined) {
      // Retention has overtaken the replay, and may have deleted the mark that ends it. Publish another mark.
      void this.#publish(mark, recoveryAddress)
      return this.#listener.onGap()
    }
    const message = `this server has missed messages of Socket.IO (${reason}), so it makes its clients reconnect`
    const carrier = this.#carrier
    const advice = 'if it was cut off or too slow, raise maxAgeMs or maxBytes'
    this.report(
      carrier instanceof DirectCarrier
        ? new CoordinationError('RESULT_LOST', message)
        : new CoordinationError('LIMIT_EXCEEDED', `${message}; ${advice}`, { path: carrier.path }),
    )
    this.#listener.onGap()
  }

  readonly #onSent = (): true => {
    this.#lastFailure = undefined
    return true
  }

  /** An outage is reported once, and not for each broadcast. */
  #reportFailure(error: unknown): void {
    const { code } = error as CoordinationError
    if (code !== this.#lastFailure) this.report(error)
    this.#lastFailure = code
  }
}

/** Waits for the promise for at most `maxWaitMs`. Resolves with `undefined` on timeout. */
export function withMaxWait<T>(promise: Promise<T>): Promise<T | undefined> {
  return new Deadline({ timeoutMs: maxWaitMs }, systemClock, 'the adapter').awaitAtMost(promise)
}
