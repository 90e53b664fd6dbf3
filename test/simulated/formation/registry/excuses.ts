/**
 * Decides whether docs/production/shared-storage.md allows two owners to overlap. It knows only what an operator would: which pods ran and
 * were ready, which could use the bucket, and when that was written. Each condition is a sentence of that page (U1, U7).
 */
import type { Bucket } from '../archive/bucket.ts'
import { factsOf, isClosing } from '../recovery/referee.ts'
import type { Pod, Service } from '../recovery/service.ts'

export const sentences = {
  overlap:
    'If all replicas lose the shared storage, and a new one reaches it but not them, the service can run twice.',
  isNew:
    'A replica counts as new if it joined after the service last wrote to the shared storage, or was removed while it reached neither the leader nor the shared storage.',
  waking:
    'After 30 s of downtime, or 12 s after an exit, replicas retry the shared storage for 18 s before they serve without it.',
}

/** An event still has effects for this long: a lease, a session and a request that hangs. */
const aftermathMs = 35_000

interface Observed {
  /** The ensemble for which the pod is not new, or 0. */
  knownTo: number
  readySinceMs: number
  /** True if the pod has been without the bucket since it was last ready. */
  wasOutOfTouch: boolean
}

export class Excuses {
  readonly #service: Service
  readonly #bucket: Bucket
  readonly #pods = new Map<Pod, Observed>()
  /** For each ensemble: when a stop since its last run counts as long, when it last woke after that, and last lacked the bucket. */
  readonly #ensembles = new Map<number, { lapsesMs: number; wokeMs: number; deniedMs: number }>()
  /** The claimants that were new. */
  readonly #newcomers = new Set<number>()
  readonly #replacedByNew = new Set<number>()
  /** The ensemble whose last head is final, or 0. */
  #exited = 0

  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
  }

  look(): void {
    const { nowMs, replicas } = this.#service.world
    for (const pod of this.#service.pods.filter((one) => replicas.includes(one.replica))) {
      const seen = this.#pods.get(pod) ?? {
        knownTo: 0,
        readySinceMs: Infinity,
        wasOutOfTouch: false,
      }
      const { ensembleId, leader } = factsOf(pod)
      const runs = pod.replica.isRunning && !pod.replica.isPaused
      const isDenied = this.#bucket.outageOf(pod) !== undefined || this.#bucket.lossRate > 0
      const isReady = runs && leader !== 0
      this.#pods.set(pod, {
        knownTo: isClosing(pod) && runs ? 0 : seen.knownTo,
        readySinceMs: isReady && !isClosing(pod) ? Math.min(seen.readySinceMs, nowMs) : Infinity,
        wasOutOfTouch: !isReady && (seen.wasOutOfTouch || !runs || isDenied),
      })
      if (runs) this.#onRunning(ensembleId, isDenied)
    }
  }

  /** The owner has written to the bucket. */
  onRenewal(owner: number, isFinal: boolean): void {
    if (isFinal || this.#exited === owner) this.#exited = isFinal ? owner : 0
    for (const [pod, seen] of this.#pods) {
      // A request that is lost may arrive long after it was sent.
      const hasJoined =
        this.#service.world.nowMs - seen.readySinceMs > 1_000 && this.#bucket.lossRate === 0
      if (seen.wasOutOfTouch) seen.knownTo = 0
      else if (hasJoined && factsOf(pod).ensembleId === owner) seen.knownTo = owner
    }
  }

  onClaim(pod: Pod, claimant: number, owner: number): void {
    const isNew = this.#pods.get(pod)?.knownTo !== owner || factsOf(pod).ensembleId !== owner
    this.#service.world.covered.push(`a claim of ${isNew ? 'a new replica' : 'a member'}`)
    if (isNew) this.#newcomers.add(claimant)
  }

  onTakeover(owner: number, former: number): void {
    if (this.#newcomers.has(owner)) this.#replacedByNew.add(former)
  }

  /** Returns the sentence that this replaced ensemble contradicts by serving now, or `null` if the page allows it. */
  objectionTo(ensembleId: number): string | null {
    this.look()
    const { nowMs } = this.#service.world
    const { wokeMs = -Infinity, deniedMs = -Infinity } = this.#ensembles.get(ensembleId) ?? {}
    if (!this.#replacedByNew.has(ensembleId)) return sentences.isNew
    if (nowMs - deniedMs > aftermathMs) return sentences.overlap
    return nowMs - wokeMs < 17_000 ? sentences.waking : null
  }

  #onRunning(ensembleId: number, isDenied: boolean): void {
    const { nowMs } = this.#service.world
    const {
      lapsesMs = Infinity,
      wokeMs = -Infinity,
      deniedMs = -Infinity,
    } = this.#ensembles.get(ensembleId) ?? {}
    this.#ensembles.set(ensembleId, {
      lapsesMs: nowMs + (this.#exited === ensembleId ? 13_000 : 31_000),
      wokeMs: nowMs > lapsesMs ? nowMs : wokeMs,
      deniedMs: isDenied ? nowMs : deniedMs,
    })
  }
}
