/**
 * Sixteen members on three peers distribute partitions. One is killed, another one closes. Only their partitions may
 * move, the others must have them soon, and no partition may have two owners.
 */
import { until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import type { OwnershipLine } from './recipes-process.ts'
import { startRecipeServices } from './recipe-services.ts'

const partitionCount = 256
const memberCount = 16
/** The longest time from the end of a member's session until all its partitions have owners. */
const maxUnownedMs = 1_000

export const partitions: Program = async ({ checksTime }, say) => {
  const services = await startRecipeServices()
  const owned = (): Owners => ownersAfter(services.lines(), services.client.state.name)
  try {
    const [watcher] = services.hosts
    if (watcher === undefined) throw new Error('there are no services')
    await services.client.start()
    const joining = { type: 'assign', partitionCount } as const
    await services.client.ask({ ...joining, memberCount: 1 })
    for (const host of services.hosts) await host.ask({ ...joining, memberCount: 5 })
    await until('all members have their shares', () => isBalanced(owned(), memberCount))
    await watcher.ask({ type: 'watch-members' })

    const leave = async (how: string, act: () => Promise<unknown>, left: number): Promise<void> => {
      const before = owned()
      const endCount = watcher.state.memberEndsMs.length
      await act()
      await until('the member is gone', () => watcher.state.memberEndsMs.length > endCount)
      await until('the others have its partitions', () => isBalanced(owned(), left))
      const moves = movesBetween(before, owned())
      const unownedMs = moves.latestMs - (watcher.state.memberEndsMs[endCount] ?? 0)
      say(
        `${how}: it had ${moves.share} of ${partitionCount} partitions, ${moves.count} moved, all owned ` +
          `${unownedMs.toFixed(0)} ms after the end of its session`,
      )
      if (moves.count > moves.share * 1.05) throw new Error('too many partitions have moved')
      if (checksTime && unownedMs > maxUnownedMs) throw new Error(`more than ${maxUnownedMs} ms`)
    }
    await leave('killed', () => services.client.kill(), memberCount - 1)
    const leaving = services.hosts[1]
    await leave('closed', async () => leaving?.ask({ type: 'leave' }), memberCount - 2)
    say(`${services.lines().length} beginnings and ends, never two owners of a partition`)
  } finally {
    await services.end()
  }
}

type Owners = ReadonlyMap<string, OwnershipLine>

/**
 * Returns the owner of each partition. Throws if a partition had two at once, or a token that did not rise. The killed
 * member could not note its end.
 */
function ownersAfter(lines: readonly OwnershipLine[], killed: string): Owners {
  const owners = new Map<string, OwnershipLine>()
  const tokens = new Map<string, number>()
  for (const line of lines) {
    const { type, what, by, token } = line
    const owner = owners.get(what)
    if (type === 'ended') {
      if (owner?.by === by) owners.delete(what)
      continue
    }
    if (owner !== undefined && !owner.by.startsWith(killed)) {
      throw new Error(`partition ${what} had two owners: ${owner.by} and ${by}`)
    }
    if (token <= (tokens.get(what) ?? 0)) throw new Error(`the token of ${what} did not rise`)
    owners.set(what, line)
    tokens.set(what, token)
  }
  return owners
}

/** Returns true if all partitions have owners, and each member has its share. */
function isBalanced(owners: Owners, memberCount: number): boolean {
  const sizes = new Map<string, number>()
  for (const { by } of owners.values()) sizes.set(by, (sizes.get(by) ?? 0) + 1)
  const difference = Math.max(...sizes.values()) - Math.min(...sizes.values())
  return owners.size === partitionCount && sizes.size === memberCount && difference <= 1
}

interface Moves {
  readonly count: number
  /** The number of partitions that the member had that left. */
  readonly share: number
  /** When the last one had its new owner. */
  readonly latestMs: number
}

function movesBetween(before: Owners, after: Owners): Moves {
  const present = new Set([...after.values()].map(({ by }) => by))
  const moved = [...after.values()].filter(({ what, by }) => before.get(what)?.by !== by)
  return {
    count: moved.length,
    share: [...before.values()].filter(({ by }) => !present.has(by)).length,
    latestMs: Math.max(...moved.map(({ atMs }) => atMs)),
  }
}
