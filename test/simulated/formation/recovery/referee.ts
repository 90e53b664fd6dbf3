/** Checks F14 to F18 of docs/internals/PROTOCOL.md, from what really runs. `../oracle.ts` checks the other invariants. */
import { epochOf, type Announcement, type Reopening } from '@conclave/core/internal'
import type { Pod, Service } from './service.ts'

/** After this time a peer has noticed that an address does not answer, or that a replica has started. */
const noticedMs = 6_000
/** The replicas agree for 30 s, or 20 s if the survivor is closing. A sample of DNS may miss a silent address for some of that time. */
const quietMs = { led: 29_000, ledIfClosing: 19_000, blocked: 15_000 }
const skippedEpochs = 20

export const factsOf = ({ replica }: Pick<Pod, 'replica'>): Announcement =>
  replica.inside.started.core.announce()
export const isClosing = ({ replica }: Pick<Pod, 'replica'>): boolean =>
  replica.inside.started.backend.isClosing
export const hasIntactData = (pod: Pod): boolean =>
  factsOf(pod).hasData && factsOf(pod).healing?.isDamaged !== true
const hasFiles = (pod: Pod): boolean => pod.disk.hasSetAside || hasIntactData(pod)
const lineageOf = (one: Announcement): number[] => [
  ...(one.configuration?.supersedes ?? []),
  one.ensembleId,
]

export class Referee {
  /** False once discovery has hidden a replica that runs. Two ensembles are possible from then on. */
  isDiscoveryWhole = true
  /** Is called when replicas without data have begun an ensemble. */
  onBootstrap: () => void = () => undefined
  /** The sides of a partition whose replicas stay listed. */
  sides: readonly (readonly Pod[])[] = []
  readonly #service: Service
  readonly #begun = new Set<number>()
  readonly #served = new Set<number>()
  /** Since when each pod has run without a break, and when it has last had a leader. */
  readonly #runningMs = new Map<Pod, number>()
  readonly #ledMs = new Map<Pod, number>()
  /** Since when a listed address has not answered, and when that last was so for long. */
  #troubledMs = Infinity
  #blockedMs = -Infinity
  /** When a partition has last hidden its sides from each other's discovery. */
  #apartMs = -Infinity
  #highestEpoch = 0
  #failure: string | undefined

  constructor(service: Service) {
    this.#service = service
  }

  fail(why: string): void {
    this.#failure ??= why
  }

  /** True if replicas with data run whose ensembles have no common ancestor. */
  get hasStrangers(): boolean {
    const holders = this.#service.running.map(factsOf).filter(({ hasData }) => hasData)
    return new Set(holders.map((one) => lineageOf(one)[0])).size > 1
  }

  /** Throws if an invariant is broken. */
  look(): void {
    // With a registry, the head takes the place of these rules: see `../registry/warden.ts`.
    if (!this.#service.hasRegistry) this.#checkReplicas()
    if (this.#failure !== undefined) throw new Error(this.#failure)
  }

  #checkReplicas(): void {
    const { world, running, listed, dns } = this.#service
    const { nowMs } = world
    if (dns.apart.length > 0 || dns.maxRecords < listed.length) this.isDiscoveryWhole = false
    if (dns.apart.length > 0) this.#apartMs = nowMs
    const isSilent = ({ replica }: Pod): boolean => !replica.isRunning || replica.isPaused
    // A recovery does not wait again for a replica without data. A bootstrap does, unless its directory still exists.
    const hasSurvivor = running.some(hasFiles)
    const isMissed = (pod: Pod): boolean =>
      hasFiles(pod) || (!hasSurvivor && !world.replicas.includes(pod.replica))
    const sides = this.sides.map((side) => side.filter((pod) => !isSilent(pod) && isMissed(pod)))
    const isPartitioned = sides.length > 0 && sides.every((side) => side.length > 0)
    const isAnyMissed = isPartitioned || listed.filter(isSilent).some(isMissed)
    const isTroubled = dns.isFailing || (dns.apart.length === 0 && isAnyMissed)
    this.#troubledMs = isTroubled ? Math.min(this.#troubledMs, nowMs) : Infinity
    if (nowMs - this.#troubledMs > noticedMs) this.#blockedMs = nowMs
    for (const pod of this.#runningMs.keys()) if (isSilent(pod)) this.#runningMs.delete(pod)
    const serving = new Set<number>()
    for (const pod of running.filter((one) => !isSilent(one))) {
      const facts = factsOf(pod)
      if (!this.#runningMs.has(pod)) this.#runningMs.set(pod, nowMs)
      if (facts.leader !== 0) this.#ledMs.set(pod, nowMs)
      if (facts.ensembleId !== 0 && !this.#begun.has(facts.ensembleId)) this.#onBegun(facts)
      if (facts.leader === 0 || facts.leader !== facts.id) continue
      serving.add(facts.ensembleId)
      if (!this.#served.has(facts.ensembleId)) this.#onServing(facts)
      this.#highestEpoch = Math.max(this.#highestEpoch, facts.epoch)
    }
    if (serving.size > 1 && this.isDiscoveryWhole) this.fail('F16: two ensembles have leaders')
  }

  onReopening(pod: Pod, reopening: Reopening): void {
    const own = factsOf(pod)
    if (reopening.type === 'recover' && !this.#service.hasRegistry)
      this.#onRecovery(pod, own, reopening.epoch)
    if (reopening.type === 'take-back' && own.hasData) this.fail('F15: a synced store is dropped')
    if (reopening.type !== 'set-aside') return
    if (reopening.successorId === own.ensembleId) {
      if (!this.#service.world.oracle.isForked) this.fail('U14: files are set aside without a fork')
      return
    }
    const epochs = this.#service.pods
      .map(factsOf)
      .filter((one) => lineageOf(one).includes(reopening.successorId))
      .map(({ epoch }) => epoch)
    if (Math.max(...epochs) <= own.epoch) this.fail('F17: the winner has not risen above the loser')
    if (lineageOf(own).includes(reopening.successorId) && !own.ownership?.hasLostClaim)
      this.fail('F17: an ancestor wins')
  }

  #onRecovery(pod: Pod, own: Announcement, epoch: number): void {
    const { nowMs } = this.#service.world
    this.#checkQuiet('a recovery')
    if (
      nowMs - (this.#ledMs.get(pod) ?? -Infinity) <
      (isClosing(pod) ? quietMs.ledIfClosing : quietMs.led)
    ) {
      this.fail('F14: a recovery within 30 s of a leader')
    }
    for (const other of this.#witnesses.map(factsOf)) {
      if (other.leader !== 0) this.fail('F14: a recovery beside a leader')
      const isNewer =
        other.ensembleId === own.ensembleId
          ? (other.epoch - own.epoch || other.last - own.last) > 0
          : other.hasData && lineageOf(other).includes(own.ensembleId)
      if (isNewer) this.fail('F15: a recovery beside a newer log')
    }
    if (epoch < epochOf(own.last) + skippedEpochs) this.fail('F18: a recovery skips too few epochs')
    // A leader that crashes at once can write an epoch into the head that no look has seen.
    const highestEpoch = Math.max(this.#highestEpoch, this.#service.bucket?.head?.epoch ?? 0)
    if (epoch > highestEpoch + 5 * skippedEpochs) this.fail('F18: a recovery wastes epochs')
  }

  #onBegun({ ensembleId, configuration }: Announcement): void {
    this.#begun.add(ensembleId)
    if (configuration?.supersedes?.length !== 0) return
    if (configuration.cause !== 'bootstrap') {
      this.#service.world.covered.push('renewal')
      this.#checkQuiet('a bootstrap')
    }
    // The new ensemble may have begun its first epoch since the last look.
    const hasOlderData = (one: Announcement): boolean =>
      one.hasData && one.ensembleId !== ensembleId
    const holder = this.#witnesses.find((pod) => hasOlderData(factsOf(pod)) || pod.disk.hasSetAside)
    if (holder !== undefined) this.fail(`F15: a bootstrap beside the data of port ${holder.port}`)
    this.onBootstrap()
  }

  /** F18: an ensemble without volumes and an ancestor begins at the time of day, whatever a single clock says. */
  #onServing({ ensembleId, configuration, epoch, founderCount }: Announcement): void {
    const { originMs, world } = this.#service
    this.#served.add(ensembleId)
    if (configuration?.supersedes?.length !== 0 || founderCount < 3) return
    if (this.#service.pods[0]?.replica.inside.options.discovery?.volumes === true) return
    const clockEpoch = Math.floor((originMs + world.nowMs - Date.UTC(2026, 0, 1)) / 600_000)
    if (epoch < clockEpoch - 1) this.fail(`F18: the first epoch, ${epoch}, is behind the clock`)
    if (epoch > Math.max(clockEpoch, this.#highestEpoch) + 5 * skippedEpochs) {
      this.fail(`F18: the first epoch, ${epoch}, is far ahead of the clock`)
    }
  }

  #checkQuiet(what: string): void {
    const { world, dns } = this.#service
    if (dns.apart.length > 0 || world.nowMs - this.#blockedMs >= quietMs.blocked) return
    this.fail(`F14: ${what}, although a lookup has failed or a listed address was silent`)
  }

  /** The replicas that every other one must know of by now. */
  get #witnesses(): readonly Pod[] {
    const { world, dns, running } = this.#service
    const knownMs = this.isDiscoveryWhole ? noticedMs : quietMs.blocked
    const isKnown = (pod: Pod): boolean =>
      world.nowMs - (this.#runningMs.get(pod) ?? Infinity) > knownMs
    const wereApart = dns.apart.length > 0 || world.nowMs - this.#apartMs <= noticedMs
    return wereApart ? [] : running.filter(isKnown)
  }
}
