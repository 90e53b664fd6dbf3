/** The basis of the cases: the harness that a transport provides, and peers opened with it. */
import {
  laneOf,
  makeZxid,
  type EnsembleId,
  type Message,
  type PeerId,
} from '@conclave/core/internal'
import assert from 'node:assert/strict'
import type { TransportLimits } from '../../src/limits.ts'
import type { Identity, Transport, TransportListener } from '../../src/transport.ts'
import { Recorder } from './recorder.ts'
import { samplePage } from './sample-messages.ts'

/** The functions that a transport must provide to run the suite. */
export interface TransportHarness {
  /** Opens the transport of a peer, without other peers yet, with `parseSamplePage`. */
  open(options: HarnessOptions, listener: TransportListener): Promise<Transport>
  /** Lists these peers to each other, including those that are not open. */
  introduce(...peers: PeerId[]): Promise<void>
  /** Breaks the link between two peers from outside, at once. They may make a new one. */
  cut(a: PeerId, b: PeerId): void
  /** Closes everything that was opened. */
  close(): Promise<void>
}

export interface HarnessOptions {
  readonly identity: Identity
  readonly secret: string
  readonly limits?: Partial<TransportLimits>
}

export interface SuiteCase {
  /** A sentence about behaviour. */
  readonly name: string
  /** Rejects if a promise is broken. The caller closes the harness. */
  readonly run: (harness: TransportHarness) => Promise<void>
}

/** A transport, and the events of its listener. */
export interface OpenPeer {
  readonly transport: Transport
  readonly heard: Recorder
}

export interface PeerOptions {
  readonly ensembleId?: EnsembleId
  readonly secret?: string
  readonly limits?: Partial<TransportLimits>
}

/** Returns the identity of a peer without a configuration. */
export function identityOf(id: PeerId, ensembleId: EnsembleId = 0): Identity {
  return { id, ensembleId, configuration: null }
}

/** Opens a peer whose transport knows no others yet. */
export async function openPeer(
  harness: TransportHarness,
  id: PeerId,
  { ensembleId, secret = 'a secret of the suite', limits = {} }: PeerOptions = {},
): Promise<OpenPeer> {
  const heard = new Recorder()
  const identity = identityOf(id, ensembleId)
  return { transport: await harness.open({ identity, secret, limits }, heard), heard }
}

/** Opens peers 1 and 2, with a link. */
export async function openPair(
  harness: TransportHarness,
  limits: Partial<TransportLimits> = {},
): Promise<[OpenPeer, OpenPeer]> {
  const one = await openPeer(harness, 1, { limits })
  const two = await openPeer(harness, 2, { limits })
  await harness.introduce(1, 2)
  await Promise.all([
    one.heard.until(() => one.heard.linked(2)),
    two.heard.until(() => two.heard.linked(1)),
  ])
  return [one, two]
}

/** Checks that every link goes up and down in turn, and that messages arrive only in between. */
export function assertPaired({ heard }: OpenPeer): void {
  const up = new Set<PeerId>()
  for (const one of heard.told) {
    if (one.type === 'up') {
      assert(!up.has(one.peer), `peer ${one.peer} came up twice`)
      up.add(one.peer)
    } else if (one.type !== 'refused') {
      assert(up.has(one.peer), `peer ${one.peer}: ${one.type} without a link`)
      if (one.type === 'down') up.delete(one.peer)
    }
  }
}

/** Returns different messages. Some belong to the liveness lane, some are pages. */
export function numbered(count: number, start = 0): Message[] {
  return Array.from({ length: count }, (_, index): Message => {
    const number = start + index + 1
    if (number % 7 === 0) return { type: 'sync-request', epoch: 1, sync: number }
    if (number % 5 === 0)
      return { type: 'proposal', page: samplePage(number, number % 3 ? 50 : 9_000) }
    return { type: 'ack', upTo: makeZxid(1, number) }
  })
}

/** Returns the messages of one lane, in order. */
export function onLane(lane: 'liveness' | 'data', messages: readonly Message[]): Message[] {
  return messages.filter((message) => laneOf(message) === lane)
}
