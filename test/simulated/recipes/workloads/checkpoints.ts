/**
 * Members count in the checkpoints of partitions. An owner begins with a checkpoint that is at least the last one whose
 * commit has resolved, and that was given to a commit. No commit takes effect after the next owner has begun, although
 * former owners continue committing.
 *
 * Liveness: after the faults, each partition has a commit again.
 */
import { join, type App, type PartitionOwner } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const count = 3
const settleMs = 60_000

interface Stream {
  /** The owner that began last. */
  owner?: PartitionOwner<number, number>
  /** The highest checkpoint that the last owner has begun with, or has had confirmed. */
  confirmed: number
  /** The highest checkpoint that the last owner has given. */
  given: number
  confirmedMs: number
}

export const recipe: Recipe = (run) => {
  const streams = Array.from({ length: count }, (): Stream => ({
    confirmed: 0,
    given: 0,
    confirmedMs: 0,
  }))
  let busyCount = 0

  const work = async (member: Member, owner: PartitionOwner<number, number>): Promise<void> => {
    const { partition, checkpoint = 0, signal, commit } = owner
    const { clock, random } = member
    const stream = streams[partition]!
    run.note(`member ${member.id} has partition ${partition} from ${checkpoint}`)
    run.require(
      checkpoint >= stream.confirmed && checkpoint <= stream.given,
      `${partition} begins between ${stream.confirmed} and ${stream.given}, not at ${checkpoint}`,
    )
    Object.assign(stream, { owner, confirmed: checkpoint, given: checkpoint })
    let position = checkpoint
    const advance = async (): Promise<void> => {
      const given = (position += 1)
      if (stream.owner === owner) stream.given = given
      await commit(given)
      if (stream.owner !== owner) return
      stream.confirmed = Math.max(stream.confirmed, given)
      stream.confirmedMs = run.clock.now()
    }
    try {
      while (!signal.aborted) {
        await clock.sleep(random.integer(100, 2_500))
        // The second commit begins while the first one may still be repeated.
        await Promise.all([advance(), clock.sleep(random.integer(0, 10)).then(advance)])
      }
    } finally {
      commitLate(run, stream, member, owner).catch(() => undefined)
    }
  }

  const joinAs = async (member: Member): Promise<App> => {
    const { clock, entropy } = member
    const onError = (): void => undefined
    const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
    app.partitions<number, number>('all', { count }, (owner) => work(member, owner))
    return app
  }

  return {
    work: async (member) => {
      const { clock, random, quiet } = member
      busyCount += 1
      let app = await joinAs(member)
      while (!quiet.aborted) {
        await clock.sleep(random.integer(1, 6_000))
        if (random.chance(0.6)) continue
        // Rejects if the peer crashes meanwhile.
        await app.close({ timeoutMs: 60_000 }).catch(() => undefined)
        app = await joinAs(member)
      }
      const quietMs = run.clock.now()
      const goOn = (): boolean => streams.every(({ confirmedMs }) => confirmedMs > quietMs)
      while (!goOn() && run.clock.now() < quietMs + settleMs) await run.clock.sleep(100)
      run.require(goOn(), 'each partition has a commit after the faults')
      busyCount -= 1
      while (busyCount > 0) await run.clock.sleep(100)
      await app.close({ timeoutMs: 60_000 })
    },
  }
}

/** Commits after the function has ended, if there is another owner by then. */
async function commitLate(
  run: Run,
  stream: Stream,
  member: Member,
  owner: PartitionOwner<number, number>,
): Promise<void> {
  await member.clock.sleep(member.random.integer(100, 3_000))
  if (stream.owner === owner) return
  await owner.commit(-1)
  run.require(false, `the commit of a former owner of ${owner.partition} is refused`)
}
