/** The source of a remote session's unordered reads: its connection, or the peer itself while that runs in this process. */
import type { ReadResult, Zxid } from '@conclave/core'
import type { Chroot, Client } from '@conclave/zookeeper'
import { knownAt, readAt, type ReadHost } from '../local/host-reads.ts'
import type { SessionLife } from '../session-life.ts'
import type { ReadSource, ReplicaReading } from '../unordered-reads.ts'

/** Returns the peer that a session connects to, if that runs in this process now. */
export type NearbyHost = () => ReadHost | undefined

/** Only the connection knows the session's identities, so the peer in this process is read without any. */
const anonymous: readonly never[] = []

export class RemoteReadSource implements ReadSource {
  readonly #client: Client
  readonly #chroot: Chroot
  readonly #life: SessionLife
  #nearby: NearbyHost | undefined

  constructor(client: Client, chroot: Chroot, life: SessionLife, nearby: NearbyHost | undefined) {
    this.#client = client
    this.#chroot = chroot
    this.#life = life
    this.#nearby = nearby
  }

  known(path: string): { readonly value: ReadResult | undefined } | undefined {
    const host = this.#host
    return host && knownAt(host, this.#chroot.whole(path), anonymous)
  }

  read(own: string): Promise<ReplicaReading | undefined> {
    const [host, path] = [this.#host, this.#chroot.whole(own)]
    if (host?.isCurrent(path) !== true) return this.#client.readUnordered(path)
    return readAt(host, path, anonymous, true).catch((error: unknown) => {
      if ((error as { code?: unknown }).code === 'NO_AUTH') this.#nearby = undefined
      return this.#client.readUnordered(path)
    })
  }

  sync(): Promise<Zxid | undefined> {
    return this.#client.syncUnordered()
  }

  get #host(): ReadHost | undefined {
    return this.#life.isOver ? undefined : this.#nearby?.()
  }
}
