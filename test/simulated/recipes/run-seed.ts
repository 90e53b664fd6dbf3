/**
 * Runs a recipe's workload for one seed: members on an ensemble of `conclave/testing`, faults, and then a
 * quiet time in which everything must settle.
 */
import { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import type { Clock, Entropy } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { drawDisaster } from './disasters.ts'
import { Faults, memberIds } from './faults.ts'
import { losingReplies } from '../../../packages/recipes/test/lost-replies.ts'
import type { Member, Recipe, Workload } from './recipe.ts'
import { wireKinds, WireSessions } from './wire-sessions.ts'

/** How the members reach the ensemble. */
export const sessionKinds = ['embedded', ...wireKinds] as const
export type SessionKind = (typeof sessionKinds)[number]

/** The duration of the faults. */
const faultyMs = 40_000
/** Everything must settle within this time after the faults. */
const settleMs = 120_000
/** The clocks of members differ from the true time by at most this. */
const maxClockErrorMs = 2_000

/** The result of a run. */
export interface Outcome {
  readonly seed: number
  /** Why the run failed; `undefined` if it did not. */
  readonly failure: string | undefined
  /** What happened, one line each. Equal for two runs of one seed. */
  readonly trace: readonly string[]
}

/** Runs one seed. Resolves even if the run fails. */
export async function runSeed(
  recipe: Recipe,
  seed: number,
  kind: SessionKind = 'embedded',
): Promise<Outcome> {
  const disaster = drawDisaster(recipe.disasters ?? [], new Random(seed, 'faults', 1))
  const bucket = disaster === 'restore'
  await using group = await ensemble({ seed, peers: memberIds.length, bucket })
  const trace: string[] = []
  const note = (line: string): void => {
    trace.push(`${(group.nowMs / 1_000).toFixed(6)} ${line}`)
  }
  const wires = kind === 'embedded' ? undefined : new WireSessions(byPosition(group), kind)
  const faults = new Faults(group, wires, new Random(seed, 'faults'), note, {
    disaster,
    speedup: recipe.speedup ?? 1,
  })
  // The first broken invariant ends the run at once.
  let fail: (error: Error) => void = () => undefined
  const broken = new Promise<never>((_, reject) => (fail = reject))
  const workload = recipe({
    clock: group.clock,
    elapsedMs: () => group.nowMs,
    calmMs: () => faults.calmMs,
    note,
    require: (condition, invariant) => {
      if (!condition) fail(new Error(`broken invariant: ${invariant}`))
    },
  })
  try {
    await Promise.race([broken, runWorkload(group, workload, faults, wires)])
    return { seed, failure: undefined, trace }
  } catch (error) {
    const failure = error instanceof Error ? (error.stack ?? error.message) : String(error)
    note(`failed: ${failure.split('\n', 1)[0] ?? ''}`)
    return { seed, failure, trace }
  }
}

/** Numbers the peers from 1 without gaps, as the members are. New replicas can have other ids, such as 1, 3 and 4. */
function byPosition(group: TestEnsemble): ConstructorParameters<typeof WireSessions>[0] {
  return {
    seed: group.seed,
    get peers() {
      return group.peers.map((_, at) => ({ id: at + 1 }))
    },
    inside: (id) => group.inside(group.peers[id - 1]!.id),
  }
}

async function runWorkload(
  group: TestEnsemble,
  { work, check, onDisaster = () => undefined }: Workload,
  faults: Faults,
  wires: WireSessions | undefined,
): Promise<void> {
  const sessions = new Set<Session>()
  const quiet = new AbortController()
  const working = new Set<number>()
  const works = memberIds.map(async (id) => {
    working.add(id)
    await work(memberOf(group, id, { faults, wires, sessions, quiet: quiet.signal }))
    working.delete(id)
  })
  const done = Promise.all(works)
  await Promise.race([
    faults.cause(faultyMs, sessions, onDisaster),
    // Only for a failure: members that return early must not end the faults.
    done.then(() => new Promise<never>(() => undefined)),
  ])
  quiet.abort()
  const late = group.clock.sleep(settleMs).then(() => {
    throw new Error(`members ${[...working].join(', ')} did not settle in ${settleMs} ms`)
  })
  await Promise.race([done, late])
  if (check !== undefined) await check(await group.peers[0]!.session())
}

function memberOf(
  group: TestEnsemble,
  id: number,
  run: {
    readonly faults: Faults
    readonly wires: WireSessions | undefined
    readonly sessions: Set<Session>
    readonly quiet: AbortSignal
  },
): Member {
  const { faults, wires, sessions, quiet } = run
  const random = new Random(group.seed, 'workload', id)
  const fates = new Random(group.seed, 'break', id)
  return {
    id,
    clock: inaccurate(group.clock, random.integer(-maxClockErrorMs, maxClockErrorMs)),
    random,
    entropy: entropyOf(new Random(group.seed, 'password', id)),
    quiet,
    isBlocked: () => faults.isBlocked(id),
    block: () => faults.block(id),
    async connect() {
      for (;;) {
        try {
          const session = await (wires?.connect(id) ??
            group.peers[id - 1]!.session({ timeoutMs: 20_000 }))
          sessions.add(session)
          session.alive.addEventListener('abort', () => sessions.delete(session))
          return losingReplies(session, () => faults.fate(fates))
        } catch {
          // The peer does not run, or has no quorum.
          await group.clock.sleep(100)
        }
      }
    },
  }
}

function inaccurate(clock: Clock, errorMs: number): Clock {
  return {
    now: () => clock.now() + errorMs,
    sleep: (ms, signal) => clock.sleep(ms, signal),
  }
}

function entropyOf(random: Random): Entropy {
  const digits = (): string => random.bits().toString(16).padStart(8, '0')
  return {
    fraction: () => random.unit(),
    id: () => digits() + digits() + digits() + digits(),
  }
}
