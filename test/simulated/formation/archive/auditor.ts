/** Checks B1 to B6 of docs/internals/PROTOCOL.md, from the bucket's heads and the acknowledged writes. */
import { epochOf, type Head, type Zxid } from '@conclave/core/internal'
import { factsOf } from '../recovery/referee.ts'
import type { Pod, Service } from '../recovery/service.ts'
import type { Write } from '../oracle.ts'
import type { Bucket } from './bucket.ts'

const holdMs = 30_000
/** The time that a peer has to act on an answer. */
const reactionMs = 500

const ownerOf = (head: Head | null): number => head?.lineage.at(-1) ?? 0
const endOf = (head: Head | null): number => head?.chain?.end.last ?? 0

export class Auditor {
  /** The acknowledged writes that a head has named, and that no ensemble may lose any more. */
  readonly saved: Write[] = []
  /** Further writes that the failure at hand must not lose. */
  required: readonly Write[] = []
  readonly #service: Service
  readonly #bucket: Bucket
  #unsaved: Write[] = []
  /** The ensembles that have acknowledged a write. */
  readonly #served = new Set<number>()
  /** The ensembles that an operator has begun, with the bucket's `faultCount` at that time. */
  readonly #fromOperator = new Map<number, number>()
  /** When a leader has read the head of another owner, by its ensemble and epoch. */
  readonly #displacedMs = new Map<string, number>()
  #highestToken = 0
  #changedMs = 0
  /** The service of the last head that a pod has written. */
  #serviceId = 0

  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
    bucket.onHead = (head, before, pod) => this.#onHead(head, before, pod)
    bucket.onRead = (head, pod) => this.#onRead(head, pod)
    service.world.oracle.onWritten = (write) => this.#onWritten(write)
  }

  /** An operator has decided which data counts, and perhaps has begun an ensemble with it. */
  forgive(ensembleId = 0): void {
    this.#served.add(ensembleId)
    this.#fromOperator.set(ensembleId, this.#bucket.faultCount)
    this.saved.length = 0
    this.#unsaved = []
  }

  /** A database has gone back. Its saved writes count again once a head names them, and a running owner is not displaced. */
  onGoneBack(): void {
    this.#unsaved = [...this.saved.splice(0), ...this.#unsaved]
    this.#changedMs = this.#service.world.nowMs
  }

  /** Makes the owner's writes so far the `required` ones. */
  require(isKept: (write: Write) => boolean = () => true): void {
    const owner = ownerOf(this.#bucket.head)
    this.required = this.#unsaved.filter((one) => one.ensembleId === owner && isKept(one))
  }

  /** Throws unless the pod has all saved writes. */
  check({ replica }: Pick<Pod, 'replica'>): void {
    const { tree } = replica.inside.started.core.replica
    const lost = [...this.saved, ...this.required].find(({ path }) => tree.get(path) === undefined)
    if (lost === undefined) return
    this.#fail(
      `B2: ${this.#service.world.nameOf(replica)} serves without ${lost.path}, which was safe`,
    )
  }

  #onHead(head: Head, before: Head | null, pod: Pod): void {
    const { world } = this.#service
    const { counter, claimant, epoch, isClosed } = head
    const what = {
      counter,
      owner: ownerOf(head),
      claimant,
      epoch,
      isClosed,
      end: endOf(head).toString(16),
    }
    world.note(`port ${pod.port} writes the head ${JSON.stringify(what)}`)
    if (before?.service === head.service) this.#checkChange(head, before)
    this.#changedMs = world.nowMs
    this.#serviceId = head.service
    // What this leader has read before was the head of its predecessor.
    this.#displacedMs.delete(`${ownerOf(head)} ${epoch}`)
    if (isClosed && before?.isClosed !== true) world.covered.push('a closed head')
    this.#save(head)
  }

  #checkChange(head: Head, before: Head): void {
    if (head.epoch < before.epoch || endOf(head) < endOf(before))
      this.#fail('B4: the head goes back')
    if (head.claimant === 0 || head.claimant === before.claimant || before.claimant !== 0) return
    const quietMs = this.#service.world.nowMs - this.#changedMs
    const isFinal = before.finalAt === before.counter
    if (isFinal) this.#service.world.covered.push('a claim of a final head')
    if (!before.isClosed && quietMs < (isFinal ? 12_000 : holdMs))
      this.#fail('B3: a claim within the hold')
    if (quietMs < before.sessionMs) this.#fail('B3: a claim before the sessions have expired')
  }

  #onRead(head: Head, pod: Pod): void {
    if (!pod.replica.isRunning || ownerOf(head) === 0) return
    const { id, leader, ensembleId, epoch, configuration } = factsOf(pod)
    if (leader !== id || ownerOf(head) === ensembleId) return
    if (this.#bucket.database && configuration?.supersedes?.includes(ownerOf(head))) return
    // A dump of another service is no successor, so a mere listing of it pauses nothing.
    if (this.#bucket.database && head.service !== this.#serviceId) return
    // The owner that an operator has declared lost is no successor.
    if (this.#fromOperator.has(ensembleId) && configuration?.supersedes?.includes(ownerOf(head)))
      return
    const key = `${ensembleId} ${epoch}`
    if (!this.#displacedMs.has(key)) this.#displacedMs.set(key, this.#service.world.nowMs)
  }

  #onWritten(write: Write): void {
    const { ensembleId, zxid, sentMs } = write
    const { head } = this.#bucket
    const isOwner = ownerOf(head) === ensembleId
    const displacedMs = this.#displacedMs.get(`${ensembleId} ${epochOf(zxid as Zxid)}`) ?? Infinity
    if (!isOwner && sentMs > displacedMs + reactionMs) {
      this.#fail('B6: a leader serves after it has read the head of its successor')
    }
    if (!this.#served.has(ensembleId)) {
      if (!head?.lineage.includes(ensembleId))
        this.#fail('B5: an ensemble serves without having owned the head')
      if (isOwner && zxid <= this.#highestToken) this.#fail('B4: the tokens fall')
      if (isOwner) this.check(write)
    }
    this.#served.add(ensembleId)
    // An operator's ensemble serves although the bucket fails, which then cannot know its tokens.
    const hasMetFault = this.#bucket.faultCount > (this.#fromOperator.get(ensembleId) ?? Infinity)
    const isUnknown = hasMetFault && !head?.lineage.includes(ensembleId)
    if (!isUnknown) this.#highestToken = Math.max(this.#highestToken, zxid)
    this.#unsaved.push(write)
    if (head !== null) this.#save(head)
  }

  #save(head: Head): void {
    const own = this.#unsaved.filter(({ ensembleId }) => ensembleId === ownerOf(head))
    const isSaved = ({ zxid }: Write): boolean => zxid <= endOf(head)
    this.saved.push(...own.filter(isSaved))
    this.#unsaved = this.#unsaved.filter((one) => !own.includes(one) || !isSaved(one))
    if (head.isClosed && !own.every(isSaved))
      this.#fail('B1: a closed head lacks an acknowledged write')
  }

  #fail(why: string): void {
    this.#service.referee.fail(why)
  }
}
