/**
 * One run of direct channels on real peers in virtual time. Every third seed has only rollouts and scaling, which must
 * cause no gap on a replica. The others add kills, partitions, pauses and broken connections of clients.
 */
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { Random } from '@conclave/sim'
import { findingsOf, type Finding } from './history.ts'
import { Service } from './service.ts'

export interface Outcome {
  readonly findings: readonly Finding[]
  readonly trace: readonly string[]
  readonly counts: { readonly deliveries: number; readonly gaps: number }
}

const stepCount = 4

export async function runSeed(seed: number): Promise<Outcome> {
  const random = new Random(seed, 'workload')
  const isOrderly = seed % 3 === 0
  const isListed = random.chance(0.4)
  const peers = random.integer(isListed ? 3 : 2, 5)
  await using group = await ensemble({ seed, peers, bucket: !isListed })
  const service = new Service(group, random, isOrderly)
  const operator = new Operator(group, service, random, isListed)
  for (const peer of [...group.peers, undefined, undefined]) await service.start(peer)
  for (let step = 0; step < stepCount; step += 1) {
    await group.advance(random.integer(1, 1_500))
    await (isOrderly ? operator.change() : operator.disturb())
  }
  await group.advance(5_000)
  service.isPublishing = false
  const outages = await checkRecovery(group, service)

  const { heard, published, trace } = service
  const sum = (key: 'deliveries' | 'gaps'): number =>
    heard.reduce((total, one) => total + one[key].length, 0)
  const findings = [...heard.flatMap((one) => findingsOf(one, published)), ...outages]
  return { findings, trace, counts: { deliveries: sum('deliveries'), gaps: sum('gaps') } }
}

/** After the last fault, every listener hears every process, and is counted. */
async function checkRecovery(group: TestEnsemble, service: Service): Promise<Finding[]> {
  await group.advance(4_100)
  const last = service.running.map((process) => service.publish(process, 'room/a'))
  await group.advance(100)
  const listening = service.heard.filter(
    (one) => one.isListening && one.channels.includes('room/a'),
  )
  const texts = listening.flatMap(({ name, deliveries }) =>
    last
      .filter((probe) => !deliveries.some(({ message }) => message === probe))
      .map(({ publisher }) => `${name} does not hear ${publisher} after the last fault`),
  )
  const count = await service.running[0]?.direct.subscriberCount('room/a').catch(String)
  if (count !== listening.length)
    texts.push(`${count} of ${listening.length} listeners are counted`)
  return texts.map((text) => ({ kind: 'outage', text }))
}

type Replica = Service['replicas'][number]

class Operator {
  readonly #group: TestEnsemble
  readonly #service: Service
  readonly #random: Random
  readonly #isListed: boolean

  constructor(group: TestEnsemble, service: Service, random: Random, isListed: boolean) {
    this.#group = group
    this.#service = service
    this.#random = random
    this.#isListed = isListed
  }

  /** One step of a rollout, or of scaling. */
  async change(): Promise<void> {
    const { replicas } = this.#service
    const old = this.#random.pick(replicas)
    const way = this.#isListed ? 'recreate' : this.#random.pick(['recreate', 'surge', 'scale'])
    if (way === 'scale') return replicas.length > 3 ? this.#close(old) : this.#add(old)
    if (way === 'surge') await this.#add(old)
    await this.#close(old)
    if (way === 'recreate') await this.#add(old)
  }

  async disturb(): Promise<void> {
    const [group, service, random] = [this.#group, this.#service, this.#random]
    const victim = random.pick(service.replicas)
    const lasting = (): Promise<void> =>
      group.advance(random.integer(1, random.pick([600, 3_000, 9_000, 25_000])))
    switch (random.pick(['change', 'kill', 'pause', 'delay', 'partition', 'partition'])) {
      case 'change':
        return this.change()
      case 'kill':
        this.#kill(victim)
        await lasting()
        return this.#add(victim)
      case 'pause':
        service.note(`${victim.name} is paused`)
        group.pause(victim.peer.id)
        await lasting()
        service.note(`${victim.name} resumes`)
        group.resume(victim.peer.id)
        return
      case 'delay':
        // Each partition is too short to break a connection, so its messages arrive late.
        for (const replica of service.replicas) await this.#cutOff(replica, 3)
        service.note('the partition heals')
        group.heal()
        return
      default:
        return this.#partition(victim, lasting)
    }
  }

  /** Cuts a replica off, and makes the clients move. Returns when that began. */
  async #cutOff(victim: Replica, moveCount: number): Promise<number> {
    const [group, service, random] = [this.#group, this.#service, this.#random]
    const since = service.note(`${victim.name} is cut off`)
    group.partition([victim.peer.id])
    for (let count = 0; count < moveCount; count += 1) {
      // These messages are still in flight to or from the victim when the client has moved.
      for (const process of service.running) service.publish(process, 'room/a')
      await group.advance(random.integer(1, 100))
      service.breakClient()
      await group.advance(random.integer(1, 20))
    }
    return since
  }

  async #partition(victim: Replica, lasting: () => Promise<void>): Promise<void> {
    const [group, service, random] = [this.#group, this.#service, this.#random]
    const since = await this.#cutOff(victim, random.integer(0, 4))
    await lasting()
    const ending = random.pick(['none', 'none', 'kill', 'close'])
    if (ending === 'kill') this.#kill(victim)
    if (ending === 'close') await this.#close(victim)
    // A short partition leaves the replica a member, so the others must report its end.
    const isForgotten = !this.#isListed && service.replicas.some(({ peer }) => !knows(peer, victim))
    if (ending !== 'none' && isForgotten) {
      for (const one of service.published) if (one.at > since) one.strandedSince ??= since
    }
    service.note('the partition heals')
    group.heal()
    await (ending === 'none' ? group.advance(1_000) : this.#add(victim))
  }

  #kill(replica: Replica): void {
    this.#service.note(`${replica.name} is killed`)
    this.#service.stop(replica)
    this.#group.crash(replica.peer.id)
    replica.app.close().catch(() => undefined)
  }

  async #close(replica: Replica): Promise<void> {
    this.#service.note(`${replica.name} closes`)
    this.#service.stop(replica)
    await replica.app.close({ timeoutMs: 2_000 }).catch(() => undefined)
    await replica.peer.close()
  }

  /** Starts the successor of a replica. A listed one keeps its id, and its app starts before it has a leader. */
  async #add({ peer }: Replica): Promise<void> {
    await this.#service.start(
      await (this.#isListed ? this.#group.restart(peer.id) : this.#group.add()),
    )
    // As a platform does, wait for it before the next step.
    await Promise.all(this.#service.replicas.map((one) => one.peer.ready()))
  }
}

function knows(peer: Replica['peer'], other: Replica): boolean {
  const { directoryId } = other.peer.status()
  return peer.status().members.some((member) => member.directoryId === directoryId)
}
