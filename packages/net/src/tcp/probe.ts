/**
 * Discovery *probes*: short connections on which two peers authenticate as for a link, and exchange *announcements*
 * that describe their state. A prober does not listen, so `recover` can use one without a running peer.
 */
import type { AddressInfo, Socket } from 'node:net'
import {
  formatAddress,
  isWildcard,
  type Announcement,
  type MemberAddress,
  type ProbeResult,
} from '@conclave/core/internal'
import { systemClock, type Clock } from '@conclave/runtime'
import { decodeAnnouncement, encodeAnnouncement } from '../codec/announcement-codec.ts'
import { systemEntropy, type RandomBytes } from '../entropy.ts'
import { encodeFrame } from '../frame.ts'
import { DiallerHandshake, protocolVersions } from '../handshake/handshake.ts'
import { bootBytes } from '../handshake/hello.ts'
import { secretsInTurn, secretsOf, type SecretOption } from '../handshake/secrets.ts'
import { defaultTransportLimits, maxAnnouncementBytes, type TransportLimits } from '../limits.ts'
import { describeRefusal, type RefusalCode, type RefusalFacts } from '../refusal.ts'
import { Attempt, type AttemptOptions } from './attempt.ts'
import type { Connection } from './connection.ts'
import { hostLookups } from './host-lookups.ts'
import type { PeerTls } from './peer-tls.ts'

export interface ProberOptions {
  readonly tls?: PeerTls | null
  readonly secret?: SecretOption
  readonly limits?: Partial<TransportLimits>
  readonly clock?: Clock
  readonly random?: RandomBytes
}

/** An authenticated connection, and its local address. */
interface Reached {
  readonly connection: Connection
  readonly localHost: string | undefined
}

export class Prober {
  readonly #tls: PeerTls | null
  readonly #secrets: readonly Uint8Array[]
  readonly #time: Time
  readonly #random: RandomBytes
  /** Ends each probe that is running. */
  readonly #running = new Set<() => void>()

  constructor({ tls = null, secret, limits, clock, random }: ProberOptions) {
    this.#tls = tls
    this.#secrets = secretsOf(secret)
    this.#time = { clock: clock ?? systemClock, limits: { ...defaultTransportLimits, ...limits } }
    this.#random = random ?? systemEntropy
  }

  /**
   * Sends our announcement to `address`, trying each secret in turn. On success, returns the other side's announcement
   * and our own address, derived from `listening`. In a failure result, `isVacant` means that nothing listens at
   * `address`. Never rejects, and never settles after `close`.
   */
  async probe(
    address: MemberAddress,
    own: Announcement,
    listening?: AddressInfo,
  ): Promise<ProbeResult> {
    let reached = await this.#reach(address, 0)
    for (let turn = 1; turn < this.#secrets.length && isWrongSecret(reached); turn += 1) {
      reached = await this.#reach(address, turn)
    }
    const at = formatAddress(address)
    if ('code' in reached) {
      const isRefused = reached.code !== 'UNREACHABLE'
      const isVacant = !isRefused && reached.systemError === 'ECONNREFUSED'
      const isTimedOut = reached.code === 'HANDSHAKE_TIMEOUT'
      return { failure: describeRefusal(reached, at), isRefused, isVacant, isTimedOut }
    }
    const { connection, localHost } = reached
    const theirs = await this.#run<Announcement | string>((resolve) => {
      exchange(connection, own, this.#time, resolve)
      return () => connection.destroy()
    })
    if (typeof theirs === 'string')
      return { failure: `${at}: ${theirs}`, isRefused: true, isVacant: false }
    const host = isWildcard(listening?.address ?? '::') ? localHost : listening?.address
    const isKnown = listening !== undefined && host !== undefined
    return {
      announcement: theirs,
      ownAddress: isKnown ? { host, port: listening.port } : undefined,
    }
  }

  close(): void {
    for (const end of this.#running) end()
    this.#running.clear()
  }

  /** Connects, and runs the handshake with the secret at index `turn`. */
  #reach(address: MemberAddress, turn: number): Promise<Reached | RefusalFacts> {
    let localHost: string | undefined
    const options = this.#attemptOptions((socket) => (localHost = socket.localAddress))
    return this.#run((resolve) => {
      let facts = factsOf('UNREACHABLE')
      const attempt = new Attempt({ id: 0, ...address }, options, turn, {
        onReached: () => undefined,
        onUnreachable: (systemError) => {
          if (systemError !== undefined) facts = { ...facts, systemError }
        },
        onRefused: (refusal) => (facts = refusal),
        onFailed: () => resolve(facts),
        onProved: (proved) => {
          for (const { connection } of proved.values()) resolve({ connection, localHost })
        },
      })
      attempt.begin()
      return () => attempt.abandon()
    })
  }

  #attemptOptions(onSocket: (socket: Socket) => void): AttemptOptions {
    const tls = this.#tls
    return {
      ...this.#time,
      tls,
      lookups: hostLookups,
      purposes: () => ['probe'],
      nextCounter: () => 0,
      factsOf,
      onConnection: () => undefined,
      handshake: (socket, purpose, { counter, failures }) => {
        onSocket(socket)
        const self = {
          identity: { id: 0, ensembleId: 0, configuration: null },
          versions: protocolVersions,
          boot: '00'.repeat(bootBytes),
          ...secretsInTurn(this.#secrets, failures),
          random: this.#random,
          tlsFaultOf: () => tls?.faultOf(socket, []) ?? null,
        }
        return new DiallerHandshake(self, 0, purpose, counter)
      },
    }
  }

  /** Runs a cancellable step of a probe. `begin` returns its cancel function, which `close` calls. */
  #run<T>(begin: (resolve: (value: T) => void) => () => void): Promise<T> {
    return new Promise((resolve) => {
      let cancel = (): void => undefined
      const end = (): void => cancel()
      this.#running.add(end)
      cancel = begin((value) => {
        this.#running.delete(end)
        resolve(value)
      })
    })
  }
}

interface Time {
  readonly clock: Clock
  readonly limits: TransportLimits
}

/**
 * Exchanges announcements on an authenticated connection, and closes it. `onEnd` gets the other side's announcement, or
 * an error text.
 */
export function exchange(
  connection: Connection,
  own: Announcement,
  { clock, limits }: Time,
  onEnd: (theirs: Announcement | string) => void,
): void {
  const end = (theirs: Announcement | string): void => {
    cancel()
    connection.end(clock, limits.farewellMs)
    onEnd(theirs)
  }
  const cancel = clock.after(limits.helloDeadlineMs, () => end('no announcement in time'))
  void connection.gone.then(cancel)
  const onReadable = (): void => {
    const frame = connection.next()
    if (frame !== null) end(decodeAnnouncement(frame.body))
  }
  const owner = { onReadable, onFault: ({ message }: Error) => end(message), onEnded: end }
  connection.assign(owner, { announcement: maxAnnouncementBytes })
  connection.write([encodeFrame('announcement', encodeAnnouncement(own))])
  connection.release()
}

function factsOf(code: RefusalCode): RefusalFacts {
  return { code, by: 'us', ownId: 0, peer: 0, ourVersions: protocolVersions, theirVersions: null }
}

function isWrongSecret(reached: Reached | RefusalFacts): boolean {
  return 'code' in reached && reached.code === 'WRONG_SECRET'
}
