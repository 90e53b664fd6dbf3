/** Distributes partitions of work, such as the shards of a queue, among the live processes (members). */
import { CoordinationError, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { badOption, checkOptions, integerOption, warn } from '@conclave/runtime'
import { Group } from '../group/group.ts'
import { checkWeight } from '../group/member.ts'
import { safely } from '../support/application-callbacks.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { encodeName } from '../support/encoding/names.ts'
import { checkFunction } from '../support/option-checks.ts'
import type { Problem } from '../support/problem.ts'
import { ensureZnode } from '../support/writes/retry.ts'
import { Supervisor } from '../support/ownership/supervisor.ts'
import { CheckpointZnode } from './checkpoint.ts'
import { PartitionMember } from './partition-member.ts'
import type { PartitionWork } from './partition-run.ts'
import { PartitionPaths } from './partition-znodes.ts'

/**
 * What is distributed: pass `count` or `keys`, the same for all members. While they differ, for example during an
 * update, the oldest member's options apply, and each member ignores partitions that it does not know.
 */
export interface PartitionOptions<Partition extends number | string = number> {
  /**
   * The number of partitions, from 1 to 4,096. They are the numbers from 0. Default: none; `keys` is then
   * required.
   */
  readonly count?: number | undefined
  /**
   * The partitions by name: from 1 to 4,096 different ones, each with at most 128 characters. Default: none;
   * `count` is then required.
   */
  readonly keys?: readonly Partition[] | undefined
  /** The share of this member, relative to the others, from 0 to 1,000,000. With 0 it gets nothing. Default: 1. */
  readonly weight?: number | undefined
}

/** Options of a partitioner. */
export interface PartitionerOptions<
  Partition extends number | string = number,
> extends PartitionOptions<Partition> {
  /** Receives the errors that `work` throws. Default: a warning of the process. */
  readonly onError?: ((error: unknown, partition: Partition) => void) | undefined
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

const maxPartitions = 4_096
const maxKeyLength = 128

/**
 * One participant in a set of partitions.
 *
 * Each partition has at most one owner at a time. Members that come and go move as few partitions as possible.
 */
export class Partitioner<Partition extends number | string = number> {
  readonly #session: Session
  readonly #paths: PartitionPaths
  /** The partitions by their names as elements of a path. */
  readonly #partitions: ReadonlyMap<string, Partition>
  readonly #weight: number
  readonly #onError: (error: unknown, partition: Partition) => void
  readonly #clock: Clock
  readonly #entropy: Entropy
  #member: PartitionMember | undefined

  /** The partitioner ends with the session. `path` need not exist. */
  constructor(session: Session, path: string, options: PartitionerOptions<Partition>) {
    const { count, keys, weight, ...others } = options
    checkOptions(others, ['onError', 'clock', 'entropy'], 'a partitioner')
    this.#partitions = checkPartitions({ count, keys, weight })
    this.#session = session
    this.#paths = new PartitionPaths(path)
    this.#weight = weight ?? 1
    this.#onError = safely('onError', options.onError ?? warnOfFailure)
    this.#clock = options.clock ?? systemClock
    this.#entropy = options.entropy ?? systemEntropy
  }

  /** The partitions for which `work` is running in this process. */
  get owned(): readonly Partition[] {
    return (this.#member?.running ?? []).map((name) => this.#partitionOf(name))
  }

  /** @internal Set while `work` is failing in this process, for `health()`. */
  get problem(): Problem | undefined {
    return this.#member?.problem
  }

  /**
   * Takes part until the signal aborts. Calls `work` for each partition that this member gets. The function should work
   * until its own signal aborts, and then end soon: the next owner waits for that. If the function returns early or
   * throws, the partition is free for a while, from a second to a minute, and then taken again. If all functions of
   * this member keep throwing, the other members take its partitions, and this member tries again after 30 s to 5
   * minutes.
   *
   * Resolves once all functions have ended, and their partitions are released. If the session ends, waits for the
   * functions too, and then rejects.
   */
  async run<Checkpoint = unknown>(
    work: PartitionWork<Partition, Checkpoint>,
    signal: AbortSignal,
  ): Promise<void> {
    const nameOf = (partition: Partition): string => `partition ${String(partition)}`
    const byName = new Map(Array.from(this.#partitions.values(), (one) => [nameOf(one), one]))
    const supervisor = new Supervisor(this.#clock, (error, name) =>
      this.#onError(error, byName.get(name) as Partition),
    )
    return this.runFor(supervisor, nameOf, work, signal)
  }

  /** @internal Like `run`, with the supervisor of an app's work, which receives the errors. */
  async runFor<Checkpoint>(
    supervisor: Supervisor,
    nameOf: (partition: Partition) => string,
    work: PartitionWork<Partition, Checkpoint>,
    signal: AbortSignal,
  ): Promise<void> {
    checkFunction(work, `the partitioner ${this.#paths.root}`)
    this.#session.claimWork?.(`the partitioner ${this.#paths.root}`)
    if (this.#member !== undefined) {
      const message = `the partitioner ${this.#paths.root} runs already: create another one for another function`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    const context = { session: this.#session, clock: this.#clock, entropy: this.#entropy }
    await ensureZnode(context, this.#paths.owners)
    const group = new Group(this.#session, this.#paths.members, {
      clock: this.#clock,
      entropy: this.#entropy,
    })
    const membership = await group.join({ weight: this.#weight })
    this.#member = new PartitionMember({
      ...context,
      paths: this.#paths,
      membership,
      weight: this.#weight,
      partitions: new Set(this.#partitions.keys()),
      work: async (name, owner) => {
        const znode = new CheckpointZnode(context, this.#paths.checkpoint(name), owner)
        const checkpoint = (await znode.read()) as Checkpoint | undefined
        owner.signal.throwIfAborted()
        const partition = this.#partitionOf(name)
        await work({ ...owner, partition, checkpoint, commit: znode.commit })
      },
      supervisor,
      nameOf: (name) => nameOf(this.#partitionOf(name)),
    })
    try {
      await this.#member.run(signal)
    } finally {
      this.#member = undefined
      await membership.leave()
    }
  }

  #partitionOf(name: string): Partition {
    return this.#partitions.get(name) as Partition
  }
}

/** Returns the partitions by their names as elements of a path. Throws `BAD_OPTION` if the options are invalid. */
export function checkPartitions<Partition extends number | string>(
  options: PartitionOptions<Partition>,
): ReadonlyMap<string, Partition> {
  checkOptions(options, ['count', 'keys', 'weight'], 'partitions')
  const { count, keys, weight } = options
  if (weight !== undefined) checkWeight(weight)
  if ((count === undefined) === (keys === undefined)) {
    throw badOption('count', count, 'pass either count or keys')
  }
  if (keys === undefined) {
    const bounds = { min: 1, max: maxPartitions, what: 'the number of partitions' }
    const numbers = Array.from({ length: integerOption(count, 'count', bounds) }, (_, at) => at)
    return new Map(numbers.map((one) => [String(one), one as Partition]))
  }
  if (!Array.isArray(keys) || keys.length === 0 || keys.length > maxPartitions) {
    const advice = `expected an array with 1 to ${maxPartitions.toLocaleString('en')} names`
    throw badOption('keys', keys, advice)
  }
  const partitions = new Map<string, Partition>()
  for (const key of keys as readonly Partition[]) {
    const name = encodeName(String(key), 'a partition')
    if (name.length > maxKeyLength) {
      throw badOption('keys', key, `expected names with at most ${String(maxKeyLength)} characters`)
    }
    partitions.set(name, key)
  }
  if (partitions.size < keys.length) throw badOption('keys', keys, 'list each name once')
  return partitions
}

function warnOfFailure(error: unknown, partition: number | string): void {
  warn('CONCLAVE_WORK_FAILED', `partition ${String(partition)} failed: ${messageOf(error)}`)
}
