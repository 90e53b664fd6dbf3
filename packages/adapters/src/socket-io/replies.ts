/**
 * Sends the replies of a Socket.IO server. On direct channels, a burst of them would overflow the queues on the way to
 * the server that asks, which would lose broadcasts too. So after each window of replies, this waits until that server
 * has answered a *probe*: a request for no namespace, to which every release replies that it lacks the namespace.
 * A large reply travels in parts, so its size has no limit of its own.
 */
import { clearTimeout, setTimeout } from 'node:timers'
import { CoordinationError } from '@conclave/core'
import { maxWaitMs, partBytes, type Address, type Link, type OnFailed } from './link.ts'

const windowBytes = 1024 * 1024
/** The limit of the replies that wait, for all servers together. */
const maxWaitingBytes = 64 * 1024 * 1024

/** A reply, or one of `count` parts of it. */
interface Reply {
  readonly bytes: Buffer
  readonly index: number
  readonly count: number
  readonly onFailed: OnFailed | undefined
}

/** The replies to one server. */
interface Lane {
  readonly server: string
  readonly waiting: Reply[]
  /** Since the last probe that was answered. */
  sentBytes: number
  probe: { readonly id: string; readonly end: () => void } | undefined
}

export class Replies {
  readonly #link: Link
  readonly #hold: () => () => void
  readonly #lanes = new Map<string, Lane>()
  #waitingBytes = 0
  #probeCount = 0

  /** `hold` keeps the link open until its result is called. */
  constructor(link: Link, hold: () => () => void) {
    this.#link = link
    this.#hold = hold
  }

  /** A reply without `onFailed` is the short news of a failure, and is never refused. */
  send(reply: object, to: Address, onFailed?: OnFailed): void {
    const link = this.#link
    if (!link.isDirect) return void link.send(reply, to, onFailed)
    if (onFailed !== undefined && this.#waitingBytes > maxWaitingBytes) {
      const text = `${this.#waitingBytes} bytes of replies wait to be sent, and the limit is ${maxWaitingBytes}; make fewer requests at once`
      return onFailed(new CoordinationError('BUSY', text))
    }
    const bytes = link.encode(reply, to, onFailed)
    if (bytes === undefined) return
    const lane = this.#laneTo(to.server)
    const count = Math.ceil(bytes.length / partBytes)
    for (let index = 0; index < count; index += 1) {
      const part = bytes.subarray(index * partBytes, (index + 1) * partBytes)
      lane.waiting.push({ bytes: part, index, count, onFailed })
    }
    this.#waitingBytes += bytes.length
    this.#advance(lane)
  }

  /** Takes an answer that belongs to no request of the application. */
  onAnswer(requestId: string, from: string): void {
    const lane = this.#lanes.get(from)
    if (lane?.probe?.id !== requestId) return
    lane.probe.end()
    lane.sentBytes = 0
    this.#advance(lane)
  }

  #laneTo(server: string): Lane {
    let lane = this.#lanes.get(server)
    if (lane !== undefined) return lane
    for (const { server: known, probe } of this.#lanes.values())
      if (probe === undefined && !this.#link.others.has(known)) this.#lanes.delete(known)
    lane = { server, waiting: [], sentBytes: 0, probe: undefined }
    this.#lanes.set(server, lane)
    return lane
  }

  #advance(lane: Lane): void {
    while (lane.sentBytes < windowBytes) {
      const reply = lane.waiting.shift()
      if (reply === undefined) return
      const [link, { bytes, index, count, onFailed }] = [this.#link, reply]
      this.#waitingBytes -= bytes.length
      lane.sentBytes += bytes.length
      if (count === 1) void link.sendEncoded(bytes, { server: lane.server }, onFailed)
      else link.sendPart([link.id, lane.server, index, count, bytes], onFailed)
    }
    if (lane.probe === undefined && lane.waiting.length > 0) this.#probe(lane)
  }

  /** A probe can be lost, so it is repeated while the server is a member. */
  #probe(lane: Lane): void {
    const { server } = lane
    const id = `probe ${(this.#probeCount += 1)}`
    const release = this.#hold()
    const end = (): void => {
      clearTimeout(timer)
      lane.probe = undefined
      release()
    }
    const ask = (): void =>
      void this.#link.send({ type: 'probe', data: { requestId: id } }, { server })
    const timer = setTimeout(() => {
      if (this.#link.others.has(server)) {
        timer.refresh()
        return ask()
      }
      end()
      for (const { bytes } of lane.waiting) this.#waitingBytes -= bytes.length
      this.#lanes.delete(server)
    }, maxWaitMs).unref()
    lane.probe = { id, end }
    ask()
  }
}
