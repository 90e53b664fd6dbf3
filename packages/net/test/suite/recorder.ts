/** A listener that records its events. A test can wait for them. */
import type { Message, PeerId } from '@conclave/core/internal'
import type { LinkRefusal, RemotePeer, TransportListener } from '../../src/transport.ts'

export type Told =
  | { readonly type: 'up'; readonly peer: PeerId; readonly remote: RemotePeer }
  | { readonly type: 'down'; readonly peer: PeerId; readonly reason: string }
  | { readonly type: 'messages'; readonly peer: PeerId; readonly messages: readonly Message[] }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly refusal: LinkRefusal }

export class Recorder implements TransportListener {
  /** All events, in order. */
  readonly told: Told[] = []
  readonly #waiting = new Set<() => void>()

  onLinkUp(peer: PeerId, remote: RemotePeer): void {
    this.#record({ type: 'up', peer, remote })
  }

  onLinkDown(peer: PeerId, reason: string): void {
    this.#record({ type: 'down', peer, reason })
  }

  onMessages(peer: PeerId, messages: readonly Message[]): void {
    this.#record({ type: 'messages', peer, messages })
  }

  onRefused(refusal: LinkRefusal): void {
    this.#record({ type: 'refused', peer: refusal.peer, refusal })
  }

  /** Resolves when the condition is true. It is checked now and after every event. */
  until(condition: () => boolean): Promise<void> {
    if (condition()) return Promise.resolve()
    return new Promise((resolve) => {
      const ask = (): void => {
        if (!condition()) return
        this.#waiting.delete(ask)
        resolve()
      }
      this.#waiting.add(ask)
    })
  }

  linked(peer: PeerId): boolean {
    const last = this.told.findLast(
      (one) => one.peer === peer && (one.type === 'up' || one.type === 'down'),
    )
    return last?.type === 'up'
  }

  /** Returns how often the link to the peer came up. */
  upCount(peer: PeerId): number {
    return this.told.filter((one) => one.type === 'up' && one.peer === peer).length
  }

  /** Returns the reason for each time that the link to the peer went down. */
  downReasons(peer: PeerId): string[] {
    return this.told.flatMap((one) =>
      one.type === 'down' && one.peer === peer ? [one.reason] : [],
    )
  }

  received(peer: PeerId): Message[] {
    return this.told.flatMap((one) =>
      one.type === 'messages' && one.peer === peer ? one.messages : [],
    )
  }

  refusals(): LinkRefusal[] {
    return this.told.flatMap((one) => (one.type === 'refused' ? [one.refusal] : []))
  }

  #record(one: Told): void {
    this.told.push(one)
    for (const ask of [...this.#waiting]) ask()
  }
}
