/**
 * Another replica, as a relay sees it: keeps one connection to it, and decides when its messages may be missing.
 *
 * Either side dials, and the dialler sends the first frame. The larger server id picks the connection by sending `hello`,
 * and the smaller one follows. Each side forwards from its `hello` on, and confirms the other's with `welcome`.
 */
import type { CancelTimer, Clock } from '@conclave/runtime'
import type { RelayBudget } from './budget.ts'
import type { MessagesFrame, RelayFrame, RelayGap } from './frames.ts'
import { backoffMs, patienceMs, relaySilentPings } from './limits.ts'
import type { DialFailure, Stream } from '../stream.ts'
import { unexpected, Wire } from './wire.ts'

/** The relay, as its neighbours use it. */
export interface NeighbourHost {
  readonly clock: Clock
  readonly budget: RelayBudget
  /** The id of this run of the relay, and the number of frames that it has broadcast. */
  hello(): { readonly boot: number; readonly position: number }
  /** True if this side has the larger server id. */
  picks(): boolean
  dial(): Promise<Stream | DialFailure>
  countHere(key: string): number
  onMessages(frame: MessagesFrame): void
  onGap(reason: RelayGap): void
  /** `isAwaited`, `hasAll` or `isForgotten` may have changed. */
  onChanged(): void
}

export class Neighbour {
  readonly #host: NeighbourHost
  /** All open connections. Only `#wire` carries messages. */
  readonly #wires = new Set<Wire>()
  #wire: Wire | undefined
  /** `left`: it has said goodbye, or has no relay, and so publishes nothing. `away`: its messages may be missing. */
  #state: 'new' | 'connected' | 'away' | 'left' = 'new'
  /** The run of its relay, and how many of that run's broadcasts have arrived or were reported as a gap. */
  #boot: number | undefined
  #position = 0
  /** True if it may have published since the last gap, unheard. */
  #isSuspect = false
  #isListed = false
  #isDialling = false
  #delayMs = 0
  #cancelDial: CancelTimer | undefined
  #cancelPatience: CancelTimer | undefined
  #isLeaving = false
  #hasSaidGoodbye = false
  #isWelcome = false
  /** The questions on `#wire` without an answer. Bounded by the calls of the clients. */
  readonly #questions = new Map<number, (count: number) => void>()
  #lastRequest = 0

  constructor(host: NeighbourHost) {
    this.#host = host
  }

  /** True while the first connection to a member is being made. */
  get isAwaited(): boolean {
    return this.#cancelPatience !== undefined
  }

  get isConnected(): boolean {
    return this.#state === 'connected'
  }

  /** After `leave`: true if it has confirmed all messages, or needs none. */
  get hasAll(): boolean {
    return this.#state === 'left'
  }

  get isForgotten(): boolean {
    return !this.#isListed && this.#wires.size === 0
  }

  /** A listed member is dialled until there is a connection. An open connection outlasts the listing. */
  setListed(isListed: boolean): void {
    if (isListed === this.#isListed) return
    this.#isListed = isListed
    if (!isListed) {
      // It has never been reached, and may have published to the others.
      this.#isSuspect ||= this.isAwaited && this.#state === 'new'
      this.#stopWaiting()
      return this.#clearSuspicion()
    }
    if (!this.#isWelcome && this.#state !== 'left')
      this.#cancelPatience = this.#host.clock.after(patienceMs, () => this.#onPatienceOver())
    this.#maybeDial()
  }

  accept(stream: Stream): void {
    this.#open(stream)
  }

  forward(bytes: Uint8Array): void {
    if (!this.#hasSaidGoodbye) this.#wire?.forward(bytes)
  }

  /** Asks for its number of listeners. That is 0 if the connection ends first. */
  count(key: string, onAnswer: (count: number) => void): void {
    if (this.#wire === undefined) return onAnswer(0)
    const request = (this.#lastRequest = (this.#lastRequest + 1) >>> 0)
    this.#questions.set(request, onAnswer)
    this.#wire.send({ type: 'count', request, key })
  }

  /** Says goodbye, on this connection and on every later one. */
  leave(): void {
    this.#isLeaving = true
    this.#sayGoodbye()
  }

  close(): void {
    this.#isLeaving = true
    this.#isListed = false
    this.#cancelDial?.()
    this.#stopWaiting()
    for (const wire of this.#wires) wire.close()
    this.#wires.clear()
    this.#release()
  }

  #maybeDial(): void {
    this.#cancelDial?.()
    if (!this.#isListed || this.#isLeaving || this.#isDialling || this.#wires.size > 0) return
    this.#isDialling = true
    void this.#host.dial().then((result) => {
      this.#isDialling = false
      if (typeof result === 'string') this.#onDialFailed(result)
      else if (this.#isListed && !this.#isLeaving) this.#dialled(result)
      else result.destroy()
    })
  }

  #dialLater(): void {
    if (!this.#isListed) return
    this.#cancelDial?.()
    this.#cancelDial = this.#host.clock.after(this.#delayMs, () => this.#maybeDial())
    this.#delayMs = Math.min(2 * this.#delayMs || backoffMs.first, backoffMs.max)
  }

  #onDialFailed(failure: DialFailure): void {
    this.#dialLater()
    // It has dialled this side meanwhile.
    if (!this.#isListed || this.#wire !== undefined) return
    if (failure === 'unreachable') {
      this.#isSuspect ||= this.#state === 'away'
      return
    }
    this.#clearSuspicion()
    if (this.#state === 'new') this.#state = 'away'
    this.#stopWaiting()
    this.#host.onChanged()
  }

  #onPatienceOver(): void {
    this.#stopWaiting()
    if (this.#state === 'new') this.#onLost(true)
    this.#host.onChanged()
  }

  #stopWaiting(): void {
    this.#cancelPatience?.()
    this.#cancelPatience = undefined
  }

  #dialled(stream: Stream): void {
    const wire = this.#open(stream)
    if (!this.#host.picks()) wire.send({ type: 'ping' })
    else this.#pick(wire)
  }

  #open(stream: Stream): Wire {
    const { clock, budget } = this.#host
    const options = { clock, budget, silentPings: relaySilentPings }
    const wire: Wire = new Wire(stream, options, {
      onFrame: (frame) =>
        wire === this.#wire ? this.#onFrame(wire, frame) : this.#onOffered(wire, frame),
      onClosed: (isSilent) => this.#drop(wire, isSilent),
    })
    this.#wires.add(wire)
    return wire
  }

  /** Handles a frame on a connection that carries no messages yet. */
  #onOffered(wire: Wire, frame: RelayFrame): void {
    if (this.#host.picks()) return this.#pick(wire)
    if (frame.type === 'ping') return
    if (frame.type !== 'hello') throw unexpected(frame)
    // The other side has given the earlier connection up.
    if (this.#wire !== undefined) this.#drop(this.#wire, false)
    this.#adopt(wire)
    this.#onFrame(wire, frame)
  }

  #pick(wire: Wire): void {
    if (this.#wire === undefined) this.#adopt(wire)
    else this.#drop(wire, false)
  }

  #adopt(wire: Wire): void {
    this.#wire = wire
    wire.send({ type: 'hello', ...this.#host.hello() })
    if (this.#isLeaving) this.#sayGoodbye()
  }

  #onFrame(wire: Wire, frame: RelayFrame): void {
    const host = this.#host
    switch (frame.type) {
      case 'messages':
        this.#position += 1
        return host.onMessages(frame)
      case 'gap':
        // An overflow concerns this connection alone, and is no broadcast.
        if (frame.reason !== 'overflow') this.#position += 1
        return host.onGap(frame.reason)
      case 'hello':
        this.#onHello(frame.boot, frame.position)
        return wire.send({ type: 'welcome' })
      case 'welcome':
        this.#isWelcome = true
        if (this.#state === 'connected') this.#delayMs = 0
        this.#stopWaiting()
        return host.onChanged()
      case 'count':
        return wire.send({
          type: 'answer',
          request: frame.request,
          count: host.countHere(frame.key),
        })
      case 'answer':
        this.#questions.get(frame.request)?.(frame.count)
        return void this.#questions.delete(frame.request)
      case 'goodbye':
        return this.#onGoodbye(wire)
      case 'ping':
        return
      default:
        throw unexpected(frame)
    }
  }

  #onHello(boot: number, position: number): void {
    const isSameRun = boot === this.#boot
    if (isSameRun && this.#state === 'left') return
    // The numbers of a run tell whether anything is missing. Those of an earlier run are gone with it.
    if (isSameRun) this.#isSuspect = false
    else this.#clearSuspicion()
    if (position !== (isSameRun ? this.#position : 0)) this.#host.onGap('reconnected')
    this.#boot = boot
    this.#position = position
    this.#state = 'connected'
  }

  /** The side that leaves closes the connection, once the answer to its goodbye shows that everything was read. */
  #onGoodbye(wire: Wire): void {
    this.#state = 'left'
    this.#stopWaiting()
    if (this.#hasSaidGoodbye) return this.#drop(wire, false)
    this.#sayGoodbye()
    this.#host.onChanged()
  }

  #sayGoodbye(): void {
    if (this.#wire === undefined || this.#hasSaidGoodbye) return
    this.#hasSaidGoodbye = true
    this.#wire.send({ type: 'goodbye' })
  }

  #drop(wire: Wire, isSilent: boolean): void {
    wire.close()
    this.#wires.delete(wire)
    if (wire === this.#wire) {
      this.#release()
      if (this.#state === 'connected') this.#onLost(isSilent)
    }
    this.#dialLater()
    this.#host.onChanged()
  }

  #release(): void {
    this.#wire = undefined
    this.#hasSaidGoodbye = false
    this.#isWelcome = false
    for (const onAnswer of this.#questions.values()) onAnswer(0)
    this.#questions.clear()
  }

  #onLost(mayBeRunning: boolean): void {
    this.#state = 'away'
    this.#isSuspect = mayBeRunning
    this.#host.onGap('disconnected')
  }

  /** A replica that ends while it is cut off never tells what it has published meanwhile. */
  #clearSuspicion(): void {
    if (this.#isSuspect) this.#host.onGap('disconnected')
    this.#isSuspect = false
  }
}
