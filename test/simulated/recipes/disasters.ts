/** Faults that suspend some promises of a recipe, so that only the workloads that name them get them. A run has at most one. */
import type { Random } from '@conclave/sim'
import type { TestEnsemble } from 'conclave/testing'

export type Disaster = 'clock jumps' | 'restore'
/** At `dump`, the data is copied, and at `restore` that copy replaces it. No replica runs at either. */
export type DisasterStep = 'jump' | 'dump' | 'restore'

/** The part of the runs that has each disaster. */
const share = 0.2
const jumpsMs = [-3_600_000, -5_000, 5_000, 3_600_000]

interface Scene {
  readonly ensemble: TestEnsemble
  readonly random: Random
  readonly note: (line: string) => void
}

export function drawDisaster(allowed: readonly Disaster[], random: Random): Disaster | undefined {
  return allowed[Math.floor(random.unit() / share)]
}

/** Sets the wall clocks of all machines, once or twice. Their timers are not affected. */
export async function jumpClocks(
  { ensemble, random, note }: Scene,
  onStep: (step: DisasterStep) => void,
): Promise<void> {
  const { time } = ensemble.inside(1)
  let zeroMs = time.wallMs - Math.floor(time.nowMs)
  Object.defineProperty(time, 'wallMs', { get: () => zeroMs + Math.floor(time.nowMs) })
  for (let count = random.integer(1, 2); count > 0; count -= 1) {
    await ensemble.clock.sleep(random.integer(2_000, 15_000))
    const ms = random.pick(jumpsMs)
    note(`the clocks jump by ${ms} ms`)
    zeroMs += ms
    onStep('jump')
  }
}

/**
 * Dumps the shared storage during a restart of all replicas, and later starts new ones from that dump. The members survive
 * both, and so meet lower zxids and versions than they have seen.
 */
export async function restore(
  { ensemble, random, note }: Scene,
  onStep: (step: DisasterStep) => void,
): Promise<void> {
  const { objects } = ensemble.bucket
  await ensemble.clock.sleep(random.integer(2_000, 10_000))
  await Promise.all(ensemble.peers.map((peer) => peer.close()))
  note('the replicas have stopped for a dump')
  const dump = new Map(objects)
  onStep('dump')
  await ensemble.replaceAll()
  note('the replicas run again')

  await ensemble.clock.sleep(random.integer(2_000, 12_000))
  for (const { id } of ensemble.peers) ensemble.crash(id)
  // An upload that was in flight must not land in the restored storage.
  await ensemble.clock.sleep(100)
  note('the replicas have crashed, and the dump is restored')
  objects.clear()
  for (const [key, object] of dump) objects.set(key, object)
  onStep('restore')
  await ensemble.replaceAll()
  note('the replicas run again')
  // The two starts take most of the faults' time, and the members begin nothing after that.
  await ensemble.clock.sleep(10_000)
}
