/** Observes an election: reads its current leader, or streams the changes of leader. */
import { TextDecoder } from 'node:util'
import type { ReadOptions, Watch } from '@conclave/core'
import { remainingLimits } from '../support/calls/deadline.ts'
import { tokenOf } from '../support/ownership/ownership.ts'
import type { ContenderQueue } from '../lock/queue.ts'

/** The leader of an election, as others see it. */
export interface Leader {
  /** What the leader has published. Before that, its option `id`. */
  readonly data: string
  /** The fencing token of the leader. */
  readonly token: bigint
  /** When it became a candidate, by the clock of the ensemble's leader, in ms since 1970. */
  readonly sinceMs: number
}

interface FoundLeader extends Leader {
  readonly path: string
  readonly version: number
}

/** Returns the first contender of the queue. */
export async function readLeader(
  queue: ContenderQueue,
  options?: ReadOptions,
): Promise<Leader | undefined> {
  const found = await findLeader(queue, options)
  return found && publicView(found)
}

/** Returns the leader now and after each change, until the signal aborts. */
export async function* changesOf(
  queue: ContenderQueue,
  signal: AbortSignal | undefined,
): AsyncGenerator<Leader | undefined> {
  let watch: Watch | undefined
  let watched: string | undefined
  let last: FoundLeader | undefined
  let isFirst = true
  try {
    while (signal?.aborted !== true) {
      const leader = await findLeader(queue)
      const target = leader?.path ?? queue.path
      if (watch === undefined || target !== watched) {
        // Move the watch, and read again: the leader may have changed before the watch began.
        await watch?.return()
        const depth = leader === undefined ? 'children' : 'node'
        watch = queue.session.watch(target, { signal, depth })
        watched = target
        continue
      }
      if (isFirst || leader?.path !== last?.path || leader?.version !== last?.version) {
        isFirst = false
        last = leader
        yield leader && publicView(leader)
        continue
      }
      if ((await watch.next()).done === true) return
    }
  } finally {
    await watch?.return()
  }
}

async function findLeader(
  queue: ContenderQueue,
  options?: ReadOptions,
): Promise<FoundLeader | undefined> {
  const remaining = remainingLimits(options, queue.clock)
  for (let next = options; ; next = { read: options?.read, ...remaining() }) {
    const [first] = await queue.names(next)
    if (first === undefined) return undefined
    const znode = await queue.session.find(first.path, remaining())
    // A missing znode means that the leader has just left. Read the next one.
    if (znode === undefined) continue
    const { data, stat } = znode
    return {
      path: first.path,
      version: stat.version,
      data: new TextDecoder('utf-8', { ignoreBOM: true }).decode(data),
      token: tokenOf(stat),
      sinceMs: stat.ctime,
    }
  }
}

function publicView({ data, token, sinceMs }: FoundLeader): Leader {
  return { data, token, sinceMs }
}
