/** Passes the clients that have authenticated on the peers' port, which are no replica, to the peer's endpoint. */
import type { Socket } from 'node:net'
import { encodeAnnouncement } from '@conclave/net'
import type { Endpoint } from '@conclave/zookeeper'
import type { StartedPeer } from '../start-peer.ts'

export class PeerPortClients {
  /** Set while the peer takes clients. The port opens before the endpoint, and stays open while the peer leaves. */
  #serve: ((socket: Socket) => void) | undefined

  accept(socket: Socket): void {
    // The announcement is still delivered, and leads the client to the other replicas.
    if (this.#serve === undefined) socket.destroySoon()
    else this.#serve(socket)
  }

  open(endpoint: Endpoint, { core, driver }: StartedPeer): void {
    const announce = (): Uint8Array => encodeAnnouncement(core.announce(driver.clock.nowMs()))
    this.#serve = (socket) => endpoint.onPeerPortSocket(socket, announce)
    driver.clients.dismissPeerPort = (withinMs) => {
      this.#serve = undefined
      return endpoint.dismissPeerPort(withinMs)
    }
  }
}
