/** Checks B1 to B6, B12 and B15 of docs/internals/PROTOCOL.md, from the bucket's objects and the acknowledged writes. */
import { epochOf, type Head, type Zxid } from '@conclave/core/internal'
import { factsOf } from '../recovery/referee.ts'
import type { Pod, Service } from '../recovery/service.ts'
import { viewOf, type Write } from '../oracle.ts'
import type { Bucket } from './bucket.ts'

const holdMs = 30_000
/** The time that a peer has to act on an answer. */
const reactionMs = 500

const ownerOf = (head: Head | null): number => head?.lineage.at(-1) ?? 0
const endOf = (head: Head | null): number => head?.chain?.end.last ?? 0

export class Auditor {
  /** The acknowledged writes that no ensemble may lose any more. Beside volumes, those that a head has named. Otherwise all. */
  readonly saved: Write[] = []
  readonly #service: Service
  readonly #bucket: Bucket
  #unsaved: Write[] = []
  /** The ensembles that have acknowledged a write. */
  readonly #served = new Set<number>()
  /** The ensembles that an operator has begun, with the bucket's `faultCount` at that time. */
  readonly #fromOperator = new Map<number, number>()
  /** When a leader has read the head of another owner, by its ensemble and epoch. */
  readonly #displacedMs = new Map<string, number>()
  /** The end of what each ensemble has stored. */
  readonly #storedUpTo = new Map<number, number>()
  /** The sessions that have written, and their replicas. */
  readonly #writers = new Map<Write['session'], Write['replica']>()
  #highestToken = 0
  #changedMs = 0
  #goneBackMs = -Infinity
  /** The service of the last head that a pod has written. */
  #serviceId = 0

  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
    bucket.onHead = (head, before, pod) => this.#onHead(head, before, pod)
    bucket.onRead = (head, pod) => this.#onRead(head, pod)
    bucket.onStored = (last, pod) => {
      const { ensembleId } = viewOf(pod.replica)
      this.#storedUpTo.set(ensembleId, Math.max(last, this.#storedUpTo.get(ensembleId) ?? 0))
    }
    const { oracle } = service.world
    const { also } = oracle
    oracle.onWritten = (write) => this.#onWritten(write)
    oracle.also = () => {
      this.#checkVisible()
      also()
    }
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
    this.#changedMs = this.#goneBackMs = this.#service.world.nowMs
  }

  /** Throws unless the pod has all saved writes. */
  check({ replica }: Pick<Pod, 'replica'>): void {
    const { tree } = replica.inside.started.core.replica
    const lost = this.saved.find(({ path }) => tree.get(path) === undefined)
    if (lost === undefined) return
    this.#fail(
      `B2: ${this.#service.world.nameOf(replica)} serves without ${lost.path}, which was safe`,
    )
  }

  /** Whatever a session can read or be notified of is in its replica's tree. */
  #checkVisible(): void {
    for (const [session, replica] of this.#writers) {
      if (!replica.isRunning || !['connected', 'suspended'].includes(session.state)) {
        this.#writers.delete(session)
        continue
      }
      const { ensembleId } = viewOf(replica)
      const seen = replica.inside.started.core.replica.tree.get('/')!.pzxid
      if (seen > (this.#storedUpTo.get(ensembleId) ?? 0))
        this.#fail(`B15: a session of ${this.#service.world.nameOf(replica)} sees an unsaved write`)
    }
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
    const briefMs = before.profile?.epoch === before.epoch ? before.profile.holdMs : undefined
    if (!before.isClosed && quietMs < (briefMs ?? holdMs)) this.#fail('B3: a claim within the hold')
    if ((briefMs === undefined || before.isClosed) && quietMs < before.sessionMs)
      this.#fail('B3: a claim before the sessions have expired')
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
    const pod = this.#service.pods.find(({ replica }) => replica === write.replica)
    if (pod === undefined || !this.#commitsWait) {
      this.#unsaved.push(write)
      if (head !== null) this.#save(head)
      return
    }
    this.#writers.set(write.session, write.replica)
    if (zxid > (this.#storedUpTo.get(ensembleId) ?? 0))
      this.#fail(`B12: ${write.path} is acknowledged, but not stored`)
    // A copy, or a database that has gone back meanwhile, confirms writes that the place lacks.
    const isInPlace =
      !this.#service.running.some(this.#bucket.usesCopy) && write.sentMs > this.#goneBackMs
    ;(isInPlace ? this.saved : this.#unsaved).push(write)
  }

  /** False while any replica runs with volumes, or without the archive. */
  get #commitsWait(): boolean {
    return this.#service.running.every(({ replica }) => {
      const { archive, discovery } = replica.inside.options
      return archive !== null && discovery?.source.type === 'registry'
    })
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
