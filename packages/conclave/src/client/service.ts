/** A service as its client sees it. What one session has learnt about the replicas also serves the next. */
import type { Session } from '@conclave/core'
import { formatAddress } from '@conclave/core/internal'
import type { RelayAccess } from '@conclave/net'
import { badOption } from '@conclave/runtime'
import type { FoundServer } from '@conclave/zookeeper'
import type { AddressSource } from '../options/discovery-options.ts'
import { databaseOf, resolveSharedOptions, type PeerOptions } from '../options/options.ts'
import { clientLimitsOf } from '../options/raised-limits.ts'
import { openArchive } from '../archive/open-archive.ts'
import type { Host } from '../peer/host.ts'
import type { WaitReason } from '../platform/wait-reports.ts'
import type { ConnectOptions } from '../session/remote/connect-options.ts'
import { openRemoteSession, type FoundService } from '../session/remote/connect.ts'
import { ClientRoute } from './client-route.ts'
import { KnownReplicas } from './known-replicas.ts'
import { serviceRelayAccess } from './relay-search.ts'
import { ReplicaSearch, type SearchOptions } from './replica-search.ts'
import { watchForSuccessor } from './successor-watch.ts'

export class Service implements FoundService, Pick<Host, 'identity' | 'relayAccess' | 'database'> {
  readonly identity: unknown
  readonly route = new ClientRoute()
  readonly #options: PeerOptions & SearchOptions
  readonly #known: KnownReplicas
  #search: ReplicaSearch | undefined

  /** Throws `BAD_OPTION`, also if the SDK of the bucket is missing. */
  constructor(given: { readonly ensemble: unknown }) {
    // A client has no directory and no port to protect, and may lack the files that the option zookeeper names.
    const unused = { replica: undefined, dir: '.', insecure: true, zookeeper: undefined }
    const options =
      given.ensemble === 'standalone' ? undefined : resolveSharedOptions({ ...given, ...unused })
    if (!options?.discovery || options.network === null) {
      const advice =
        "a client finds replicas by their shared storage, DNS, their addresses or a function; reach other peers with 'zk://host:2181' or 'unix:DIR'"
      throw badOption('ensemble', given.ensemble, advice)
    }
    const { discovery, network } = options
    const { source, name } = discovery
    if (source.type === 'registry') openArchive(source.location).place.close()
    this.#options = {
      ...options,
      discovery,
      network,
      database: databaseOf(options),
      route: this.route,
    }
    this.#known = new KnownReplicas(name)
    this.identity = source.type === 'function' ? source.call : JSON.stringify([source, name])
  }

  get reasons(): readonly WaitReason[] {
    return this.#search?.reasons ?? []
  }

  get knowsOthers(): boolean {
    return this.#known.replicaCount > 1
  }

  get database(): Host['database'] {
    return databaseOf(this.#options)
  }

  get relayAccess(): RelayAccess {
    return serviceRelayAccess(this.#options, this.#known)
  }

  async connect(options: ConnectOptions = {}): Promise<Session> {
    const { discovery, limits, onWait, call } = this.#options
    const completed = {
      ...options,
      signal: options.signal ?? call.signal,
      timeoutMs: options.timeoutMs ?? call.timeoutMs,
      onWait: options.onWait ?? onWait ?? undefined,
      maxFrameBytes: options.maxFrameBytes ?? clientLimitsOf(limits).maxFrameBytes,
    }
    const session = await openRemoteSession(labelOf(discovery.source), completed, { finder: this })
    return Object.assign(session, { claimWork: (what: string) => this.route.claimWork(what) })
  }

  find(
    onFound: (server: FoundServer) => void,
    onRefused: (cause: Error) => void,
    isResuming: boolean,
  ): () => void {
    this.#known.isResuming = isResuming
    const search = new ReplicaSearch(this.#options, this.#known, { onFound, onRefused })
    this.#search = search
    return () => search.end()
  }

  watchForSuccessor(onReplaced: () => void): () => void {
    return watchForSuccessor(this.#options.discovery, this.#known, onReplaced)
  }
}

function labelOf(source: AddressSource): string {
  if (source.type === 'registry') return source.location.label
  if (source.type === 'list') return source.addresses.map(formatAddress).join()
  return source.type === 'function' ? 'ensemble.discover()' : `${source.type}://${source.name}`
}
