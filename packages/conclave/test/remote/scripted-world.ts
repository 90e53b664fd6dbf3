/** A session over the wire against a scripted server, on a manual clock. */
import { defaultLimits, type Limits } from '@conclave/core/internal'
import type { Session } from 'conclave'
import {
  Chroot,
  Client,
  defaultClientLimits,
  eventTypes,
  FrameSplitter,
  JuteReader,
  JuteWriter,
  opcodeName,
  readRequestHeader,
  writeAddWatchResponse,
  writeConnectResponse,
  writeGetChildren2Response,
  writeGetDataResponse,
  writeReplyHeader,
  writeWatcherEvent,
  xids,
  type WireListener,
  wireErrors,
  type WireStat,
  writeStat,
} from '@conclave/zookeeper'
import { RemoteSession } from '../../src/session/remote/remote-session.ts'
import { ApplicationSession } from '../../src/session/application-session.ts'
import { ManualClock } from '../manual-clock.ts'

export interface WorldOptions {
  readonly chroot?: string
  readonly limits?: Partial<Limits>
  readonly maxFrameBytes?: number
  readonly graceMs?: number
}

/** A request that the server has received. */
export interface Asked {
  readonly xid: number
  readonly opcode: string | undefined
  readonly body: JuteReader
}

export const timeoutMs = 9_000
const zeroStat: WireStat = {
  czxid: 1,
  mzxid: 1,
  ctime: 1,
  mtime: 1,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  dataLength: 0,
  numChildren: 0,
  pzxid: 1,
}

export class ScriptedWorld {
  readonly clock = new ManualClock()
  readonly client: Client
  readonly session: Session
  readonly #remote: RemoteSession
  #listener!: WireListener
  #frames: Buffer[] = []
  #wireCount = 0
  #isGone = false

  constructor({
    chroot = '/',
    limits = {},
    maxFrameBytes = 0xfffff,
    graceMs = 0,
  }: WorldOptions = {}) {
    const { clock } = this
    const client = new Client(
      {
        servers: [{ host: 'a', port: 1 }],
        sessionTimeoutMs: timeoutMs,
        proofs: [],
        limits: { ...defaultClientLimits, maxFrameBytes },
      },
      {
        clock,
        random: () => 0,
        dial: (_server, listener) => {
          this.#wireCount += 1
          this.#listener = listener
          this.#frames = []
          return {
            write: (frame) => this.#frames.push(Buffer.from(frame)),
            close: () => undefined,
          }
        },
      },
      {
        onOpened: () => undefined,
        onTime: () => this.#remote.onTime(),
        onEnded: (ending) => this.#remote.onEnding(ending),
      },
    )
    this.client = client
    this.#remote = new RemoteSession(client, {
      clock,
      limits: { ...defaultLimits, ...limits },
      maxFrameBytes,
      chroot: new Chroot(chroot),
      graceMs,
    })
    this.session = new ApplicationSession(this.#remote)
    client.start()
    this.greet()
  }

  /** Connects the session, or with 0 tells it that it has expired. */
  greet(grantedMs = timeoutMs): void {
    this.#listener.onOpen()
    this.#frames = []
    this.say((writer) => {
      writeConnectResponse(writer, {
        protocolVersion: 0,
        timeoutMs: grantedMs,
        sessionId: grantedMs === 0 ? 0 : 77,
        password: new Uint8Array(16),
        readOnly: false,
      })
    })
  }

  /** Breaks the connection and waits until the client dials again. */
  breakAndDial(): void {
    const before = this.#wireCount
    this.#listener.onClosed('reset')
    while (this.#wireCount === before) this.pass(50)
  }

  /** Breaks the connection. From now on no server can be reached. */
  loseServers(): void {
    this.#isGone = true
    this.#listener.onClosed('reset')
  }

  /** Lets time pass in small steps. */
  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += 50) {
      this.clock.advance(50)
      this.clock.turn()
      if (this.#isGone) this.#listener.onClosed('refused')
    }
  }

  /** Returns the requests since the last call. */
  take(): Asked[] {
    const splitter = new FrameSplitter(0x7fffffff)
    splitter.push(Buffer.concat(this.#frames))
    this.#frames = []
    const asked: Asked[] = []
    for (let body = new JuteReader(); splitter.next(body); body = new JuteReader()) {
      const { xid, opcode } = readRequestHeader(body)
      asked.push({ xid, opcode: opcodeName(opcode), body })
    }
    return asked
  }

  /** Returns the same as text: `getData /a`. */
  takeNames(): string[] {
    return this.take().map(({ opcode = '?', body }) => {
      const hasPath = !['ping', 'setWatches2', 'multi', 'closeSession'].includes(opcode)
      return hasPath ? `${opcode} ${String(body.string())}` : opcode
    })
  }

  reply(xid: number, zxid: number, error = 0, write?: (writer: JuteWriter) => void): void {
    this.say((writer) => {
      writeReplyHeader(writer, xid, zxid, error)
      write?.(writer)
    })
  }

  /** Answers a read of data. */
  replyData(xid: number, zxid: number, data: string, stat: Partial<WireStat> = {}): void {
    this.reply(xid, zxid, 0, (writer) => {
      writeGetDataResponse(writer, Buffer.from(data), { ...zeroStat, ...stat })
    })
  }

  /** Answers a `getChildren2`. */
  replyChildren(xid: number, zxid: number, names: string[], stat: Partial<WireStat> = {}): void {
    const cversion = names.length
    this.reply(xid, zxid, 0, (writer) => {
      writeGetChildren2Response(writer, names, { ...zeroStat, cversion, ...stat })
    })
  }

  /** Answers an `exists`. */
  replyStat(xid: number, zxid: number, stat: Partial<WireStat> = {}): void {
    this.reply(xid, zxid, 0, (writer) => writeStat(writer, { ...zeroStat, ...stat }))
  }

  /** Refuses the first `addWatch` like servers before 3.6: they close the connection. Then connects again. */
  refuseWatches(): void {
    this.reply(1, -1, wireErrors.unimplemented)
    this.breakAndDial()
    this.greet()
  }

  /** Answers an `addWatch`. */
  replyArmed(xid: number, zxid: number): void {
    this.reply(xid, zxid, 0, (writer) => writeAddWatchResponse(writer, 0))
  }

  event(type: keyof typeof eventTypes, path: string, zxid: number): void {
    this.say((writer) => {
      writeReplyHeader(writer, xids.notification, zxid, 0)
      writeWatcherEvent(writer, eventTypes[type], path)
    })
  }

  say(write: (writer: JuteWriter) => void): void {
    const writer = new JuteWriter()
    writer.begin()
    write(writer)
    writer.end()
    this.sayBytes(writer.take())
  }

  sayBytes(bytes: Buffer): void {
    this.#listener.onData(bytes)
  }
}

/** Lets settled promises run their callbacks. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await Promise.resolve()
}
