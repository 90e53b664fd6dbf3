/**
 * A service on a database whose pods have both routes. Their transport, handshake and tunnel are the real ones, without TLS.
 * Only the sockets of TCP and the table of mailboxes are simulated.
 */
import type { Route } from '@conclave/core/internal'
import { openTcpTransport, Tunnel, type Site } from '@conclave/net'
import { Random } from '@conclave/sim'
import { pageCodec } from '@conclave/storage'
import type { Dependencies } from '../../../../packages/conclave/src/peer/start-peer.ts'
import {
  MemoryMailboxes,
  type CallKind,
  type Fault,
} from '../../../../packages/net/test/tunnel/memory-mailboxes.ts'
import type { Pod } from '../recovery/service.ts'
import { Deployment } from '../registry/deployment.ts'
import type { World } from '../world.ts'
import { DirectNetwork, type Station } from './direct-network.ts'

export interface Hosting {
  /** False behind a pooler. */
  readonly hasBell: boolean
  /** True if all pods publish one address, at which each reaches itself. */
  readonly sharesAddress: boolean
}

export const production: Site = {
  name: 'production',
  environment: { platform: 'Railway', id: 'first', preview: '' },
}

export class RoutedService {
  readonly world: World
  readonly deployment: Deployment
  readonly mailboxes = new MemoryMailboxes()
  mailFaultOf: (pod: Pod, kind: CallKind) => Fault | undefined = () => undefined
  /** Returns where a pod runs that starts. */
  siteOf: (pod: Pod) => Site = () => production
  readonly #network: DirectNetwork
  readonly #hosting: Hosting
  readonly #random: Random

  constructor(world: World, hosting: Hosting) {
    // A little faster than through the tunnel, so that a change of route changes the heartbeat.
    world.timing = { heartbeatMs: 200, silentPeerMs: 1_000 }
    this.world = world
    this.deployment = new Deployment(world).onDatabase()
    this.#network = new DirectNetwork(world)
    this.#hosting = hosting
    this.#random = new Random(world.random.integer(0, 2 ** 30), 'connect')
    this.mailboxes.travelMs = () => world.delays.draw(world.nowMs, undefined)
    const { service } = this.deployment
    service.adapt = (pod, given) => ({ ...given, ...this.#networkOf(pod, given) })
    if (hosting.sharesAddress) service.portsOf = () => [1]
    const { also } = world.oracle
    world.oracle.also = () => {
      also()
      this.#network.update()
    }
  }

  /** The route of each link, as each of its ends reports it. */
  get routes(): Route[] {
    return this.world.statuses.flatMap(({ peers }) => peers.flatMap(({ route }) => route ?? []))
  }

  setFirewall(what: string, firewallOf: DirectNetwork['firewallOf']): void {
    this.world.note(`the firewall: ${what}`)
    this.#network.firewallOf = firewallOf
    this.#network.update()
  }

  /** Waits until every two pods have a link with this route. */
  untilAllRoutes(route: Route, withinMs = 25_000): Promise<void> {
    const isReached = (): boolean => {
      const count = this.world.running.length
      return this.routes.filter((one) => one === route).length === count * (count - 1)
    }
    return this.world.until(`every route is ${route}`, isReached, withinMs)
  }

  #networkOf(pod: Pod, { clock, warn }: Dependencies): Partial<Dependencies> {
    const { hasBell, sharesAddress } = this.#hosting
    const site = this.siteOf(pod)
    const { environment } = site
    const random = (length: number): Uint8Array =>
      Uint8Array.from({ length }, () => this.#random.integer(0, 255))
    const openTransport: Dependencies['openTransport'] = (identity, listener, announce) => {
      const faultOf = (kind: CallKind): Fault | undefined => this.mailFaultOf(pod, kind)
      const tunnel = new Tunnel({
        directoryId: identity.directoryId,
        site,
        openMailbox: this.mailboxes.opener({ clock, hasBell, faultOf }),
        clock,
        random,
        warn: (code, message) => warn?.(code, message),
      })
      const isRunning = (): boolean =>
        pod.replica.isRunning && pod.replica.inside.started.driver.clock === clock
      const station: Station = { pod, clock, isRunning, accept: () => undefined }
      const bothRoutes: Parameters<typeof openTcpTransport>[0]['tunnel'] = {
        dial: (address, purpose) =>
          tunnel.dial(address, purpose) ??
          this.#network.dial(station, sharesAddress ? pod.port : address.port),
        listen: (accept) => {
          tunnel.listen(accept)
          this.#network.listen(Object.assign(station, { accept }))
        },
        hurry: () => tunnel.hurry(),
        close: () => tunnel.close(),
      }
      const parsePage = (bytes: Uint8Array) => pageCodec.parse(bytes)
      const fixed = { listen: null, peers: [], silentPeerMs: 1_000, parsePage }
      const options = {
        ...fixed,
        identity,
        environment,
        announce,
        clock,
        random,
        tunnel: bothRoutes,
      }
      return openTcpTransport(options, listener)
    }
    return { tunnel: 'open', site: site.name, environment, openTransport }
  }
}
