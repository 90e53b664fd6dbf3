/** The relay's side of a connection to an app, which runs on this machine or is no replica. */
import { routeName, type Clock, type Route, type Routes } from '@conclave/runtime'
import type { RelayBudget } from './budget.ts'
import { encodeControl, type MessagesFrame, type RelayFrame, type RelayGap } from './frames.ts'
import { clientSilentPings } from './limits.ts'
import type { Stream } from '../stream.ts'
import { unexpected, Wire } from './wire.ts'

/** The listeners that one client has on one route. */
export interface Interest {
  readonly client: ServedClient
  count: number
}

/** The relay, as its clients use it. */
export interface ClientHost {
  readonly clock: Clock
  readonly budget: RelayBudget
  readonly routes: Routes<Interest>
  count(key: string, onAnswer: (count: number) => void): void
  onPublished(frame: MessagesFrame): void
  /** Messages of this client may have been lost before they reached a relay. */
  onLoss(): void
  onGapSent(): void
  /** `state` has changed. */
  onChanged(client: ServedClient): void
}

export class ServedClient {
  /** A client is `waiting` from its first frame until `welcome`, and `finished` from its goodbye on. */
  state: 'new' | 'waiting' | 'served' | 'finished' | 'gone' = 'new'
  readonly wire: Wire
  /** The last frame that was forwarded to it, because several of its routes can match one channel. */
  lastDelivery = 0
  readonly #host: ClientHost
  /** Unbounded, because the application decides how many listeners it has. */
  readonly #interests = new Map<string, Interest & { remove?: () => void }>()
  #hasPublished = false

  constructor(stream: Stream, host: ClientHost) {
    this.#host = host
    const options = { clock: host.clock, silentPings: clientSilentPings, budget: host.budget }
    this.wire = new Wire(stream, options, {
      onFrame: (frame) => this.#onFrame(frame),
      onClosed: (isSilent) => this.close(isSilent),
      onOverflow: () => host.onGapSent(),
    })
  }

  welcome(): void {
    this.state = 'served'
    this.wire.send({ type: 'welcome' })
  }

  /** Reports a gap, if it listens. The gap waits in the queue like a message, so a frozen client collects none. */
  tell(reason: RelayGap): void {
    if (this.#interests.size === 0) return
    this.wire.forward(encodeControl({ type: 'gap', reason }))
    this.#host.onGapSent()
  }

  /** Asks it to send its last messages, and to move to another relay. */
  dismiss(): void {
    if (this.state === 'served') this.wire.send({ type: 'dismiss' })
    else if (this.state !== 'finished') this.close()
  }

  /** The first message of a silent client may never have arrived. */
  close(isSilent = false): void {
    this.wire.close()
    const hasPublished = this.#hasPublished || this.wire.hasSeenLargeFrame
    const mayHaveLost = (hasPublished || isSilent) && this.state === 'served'
    this.#end('gone', mayHaveLost)
  }

  #onFrame(frame: RelayFrame): void {
    if (this.state === 'new') {
      this.state = 'waiting'
      this.#host.onChanged(this)
    }
    if (frame.type === 'ping') return
    if (this.state !== 'served') throw unexpected(frame)
    switch (frame.type) {
      case 'messages':
        this.#hasPublished = true
        return this.#host.onPublished(frame)
      case 'gap':
        return this.#host.onLoss()
      case 'listen':
        this.#listen(frame.route, frame.count)
        return this.wire.send({ type: 'answer', request: frame.request, count: frame.count })
      case 'count':
        return this.#host.count(frame.key, (count) =>
          this.wire.send({ type: 'answer', request: frame.request, count }),
        )
      case 'goodbye':
        return this.#end('finished', false)
      default:
        throw unexpected(frame)
    }
  }

  #listen(route: Route, count: number): void {
    const name = routeName(route)
    const interest = this.#interests.get(name) ?? { client: this, count }
    interest.count = count
    interest.remove ??= this.#host.routes.add(route, interest)
    this.#interests.set(name, interest)
    if (count > 0) return
    interest.remove()
    this.#interests.delete(name)
  }

  #end(state: 'finished' | 'gone', mayHaveLost: boolean): void {
    this.state = state
    for (const { remove } of this.#interests.values()) remove?.()
    this.#interests.clear()
    if (mayHaveLost) this.#host.onLoss()
    this.#host.onChanged(this)
  }
}
