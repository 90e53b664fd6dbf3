/**
 * The faults of a run. A lock is at risk in its first second, so most faults begin at a grant, and many hit its owner and
 * the peers that know of it together. Each kind is absent from half of the runs.
 */
import type { Random } from '@conclave/sim'
import type { Process } from './processes.ts'
import type { World } from './world.ts'

const durationsMs = [5, 300, 2_000, 6_000, 12_000, 25_000]
const kinds = [
  'crash',
  'crash of many',
  'restart',
  'pause',
  'partition',
  'outage',
  'takeover',
  'silent owner',
] as const
type Kind = (typeof kinds)[number]

export class Faults {
  readonly #world: World
  readonly #random: Random
  readonly #note: (line: string) => void
  readonly #kinds: readonly Kind[]
  /** The machines that a fault affects now. */
  readonly #busy = new Set<number>()
  readonly #running: Promise<void>[] = []
  /** Set while a fault waits for the next grant. */
  #onGrant: ((owner: Process) => void) | undefined

  constructor(world: World, random: Random, note: (line: string) => void) {
    this.#world = world
    this.#random = random
    this.#note = note
    const possible = kinds.filter((kind) => world.shape.hasBucket || !/outage|takeover/.test(kind))
    this.#kinds = [random.pick(possible), ...possible.filter(() => random.chance(0.5))]
  }

  /** Returns true if a fault begins at this grant. */
  onGrant(owner: Process): boolean {
    const begin = this.#onGrant
    begin?.(owner)
    return begin !== undefined
  }

  /** Causes faults for this time, and resolves when all have ended. */
  async cause(forMs: number, processes: readonly Process[]): Promise<void> {
    const { clock } = this.#world
    for (const untilMs = clock.now() + forMs; clock.now() < untilMs;) {
      await clock.sleep(this.#random.pick([200, 1_500, 3_000, 6_000]))
      const begin = (owner: Process): void => {
        this.#onGrant = undefined
        if (this.#random.chance(0.4)) this.#begin(this.#silence(owner))
        this.#begin(this.#fault(this.#random.pick(this.#kinds), owner))
      }
      if (this.#random.chance(0.7)) this.#onGrant = begin
      else begin(this.#random.pick(processes))
    }
    this.#onGrant = undefined
    await Promise.all(this.#running)
    this.#note('the faults have ended')
  }

  #begin(fault: Promise<void>): void {
    // If the run fails meanwhile, the world closes before anything awaits the fault.
    fault.catch(() => undefined)
    this.#running.push(fault)
  }

  async #fault(kind: Kind, owner: Process): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    if (kind === 'silent owner') return this.#silence(owner)
    if (random.chance(0.3)) await world.clock.sleep(random.pick([1, 20, 400, 900]))
    const first = (random.chance(0.6) ? world.leader : undefined) ?? random.pick(world.ids)
    const isWide = kind === 'outage' || kind === 'takeover'
    const many = world.ids.filter(
      (id) => isWide || id === first || (kind === 'crash of many' && random.chance(0.7)),
    )
    if (many.some((id) => this.#busy.has(id))) return
    for (const id of many) this.#busy.add(id)
    const ms = kind === 'takeover' ? 45_000 : random.pick(durationsMs)
    this.#note(`${kind} of machine ${many.join(', ')} for ${ms} ms`)
    await this.#hit(kind, many, () => world.clock.sleep(ms))
    this.#note(`${kind} of machine ${many.join(', ')} is over`)
    for (const id of many) this.#busy.delete(id)
  }

  async #hit(kind: Kind, ids: readonly number[], last: () => Promise<void>): Promise<void> {
    const world = this.#world
    const [id = 0] = ids
    const everyone = [...world.ids, world.spare]
    if (kind === 'outage' || kind === 'takeover') return this.#cutOff(kind === 'takeover', last)
    if (kind === 'partition') {
      const others = everyone.filter(() => this.#random.chance(0.8))
      world.setLinks(id, others, false)
      await last()
      world.setLinks(id, others, true)
      return
    }
    const hit = ids.filter((one) => world.machine(one).isRunning)
    if (kind === 'pause') {
      for (const one of hit) world.machine(one).pause()
      await last()
      for (const one of hit) world.machine(one).resume()
      return
    }
    const losesDisks = world.shape.hasBucket && this.#random.chance(0.4)
    for (const one of hit) {
      if (kind === 'restart') await world.machine(one).peer.close()
      else world.machine(one).crash()
    }
    await last()
    for (const one of hit) if (losesDisks) world.replaceDisk(one)
    await Promise.all(hit.map((one) => world.start(one)))
  }

  /** The replicas lose the bucket. In a takeover, the spare machine reaches that, but not them. */
  async #cutOff(isTakeover: boolean, last: () => Promise<void>): Promise<void> {
    const world = this.#world
    const { ids, spare } = world
    for (const id of ids) world.cutFromBucket.add(id)
    if (isTakeover) {
      world.setLinks(spare, ids, false)
      world.replaceDisk(spare)
      await world.start(spare)
    }
    await last()
    world.cutFromBucket.clear()
    if (!isTakeover) return
    world.setLinks(spare, ids, true)
    await world.clock.sleep(10_000)
    if (world.machine(spare).isRunning) await world.machine(spare).peer.close()
  }

  async #silence(owner: Process): Promise<void> {
    const how = this.#random.pick(['deaf', 'deaf', 'process', 'network'] as const)
    const end = how === 'deaf' ? owner.deafen() : owner.stop(how)
    if (end === undefined) return
    const ms = this.#random.pick(durationsMs)
    this.#note(`process ${owner.id} (${owner.kind}) is silent for ${ms} ms: ${how}`)
    await this.#world.clock.sleep(ms)
    end()
  }
}
