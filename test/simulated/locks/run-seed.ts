/** Runs the lock table for one seed: processes on an ensemble of any shape, faults, and a quiet time in which all must settle. */
import { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import { Lock } from 'conclave/recipes'
import { entropyOf } from '../recipes/recipe.ts'
import type { Outcome } from '../recipes/run-seed.ts'
import { Faults } from './faults.ts'
import { Process } from './processes.ts'
import { Referee } from './referee.ts'
import { names, Worker, type Stage } from './workload.ts'
import { World, type Shape } from './world.ts'

const faultyMs = 30_000
/** Long enough for a takeover, and for the sessions that it keeps. */
const settleMs = 300_000

function drawShape(random: Random): Shape {
  const hasBucket = random.chance(0.6)
  return {
    hasBucket,
    peerCount: random.pick(hasBucket ? [1, 2, 2, 2, 3] : [1, 3, 3, 3, 5]),
    latencyMs: random.pick([0.25, 0.25, 3, 15]),
    // Epochs then end all the time.
    ...(random.chance(0.1) && { limits: { maxCounter: 60 } }),
  }
}

/** Resolves even if the run fails. */
export async function runSeed(seed: number): Promise<Outcome & { readonly ownerCount: number }> {
  const random = new Random(seed, 'workload')
  const world = new World(seed, drawShape(random))
  const trace = [JSON.stringify(world.shape)]
  const note = (line: string): void =>
    void trace.push(`${(world.time.nowMs / 1e3).toFixed(4)} ${line}`)
  let fail: (error: Error) => void = () => undefined
  const broken = new Promise<never>((_, reject) => (fail = reject))
  const require = (condition: boolean, rule: string): void => {
    if (!condition) fail(new Error(`broken rule ${rule}`))
  }
  const referee = new Referee(require)
  try {
    await Promise.race([broken, run(world, random, { referee, note, require })])
    return { seed, failure: undefined, trace, ownerCount: referee.ownerCount }
  } catch (error) {
    const failure = error instanceof Error ? (error.stack ?? error.message) : String(error)
    note(`failed: ${failure.split('\n', 1)[0]}`)
    return { seed, failure, trace: [...trace], ownerCount: referee.ownerCount }
  } finally {
    await world.close()
  }
}

async function run(
  world: World,
  random: Random,
  parts: Pick<Stage, 'referee' | 'note' | 'require'>,
): Promise<void> {
  const { clock, seed, ids } = world
  await Promise.all(ids.map((id) => world.start(id)))
  await Promise.all(ids.map((id) => world.machine(id).ready()))
  await clock.sleep(3_000)
  const observer = new Process(world, 1, 'port')
  const isExisting = random.chance(0.25)
  await prepare(await observer.connect(false), isExisting, random)
  const faults = new Faults(world, new Random(seed, 'faults'), parts.note)
  const quiet = new AbortController()
  const stage = { ...parts, clock, faults, quiet: quiet.signal }
  const kinds = ['port', 'port', 'socket', 'embedded'] as const
  const processes = [0, 1, 2].map(
    (at) => new Process(world, ids[at % ids.length]!, random.pick(kinds)),
  )
  const works = processes.map((one, at) =>
    new Worker(stage, one, new Random(seed, 'workload', at + 1)).work(!isExisting || at > 0),
  )
  const done = Promise.all(works)
  await Promise.race([faults.cause(faultyMs, processes), done])
  quiet.abort()
  const late = clock.sleep(settleMs).then(() => {
    throw new Error(`broken rule: every lock is granted within ${settleMs} ms after the faults`)
  })
  await Promise.race([done.then(() => checkEnd(world, observer, stage)), late])
}

/** In an existing service, the folder has had znodes, and so switches only later. */
async function prepare(session: Session, isExisting: boolean, random: Random): Promise<void> {
  for (const path of ['/journal', ...names.map((name) => `/data/${name}`)])
    await session.create(path, '', { parents: true })
  if (isExisting)
    await new Lock(session, '/shop/locks/a', { entropy: entropyOf(random) }).run(() => 1)
  await session.close()
}

/** Checks the journal, and that the processes, whose sessions live on, have left nothing behind. */
async function checkEnd(world: World, observer: Process, stage: Stage): Promise<void> {
  const leftOver = (): string[] =>
    world.running.flatMap(({ inside }) => {
      const { core, peer } = inside.started
      if (peer.role === 'looking') return []
      const revocations = core.replica.tree.get('/zookeeper/locks')?.childNames ?? []
      const entries = Array.from(core.lockTable?.entries() ?? [], ({ path }) => path)
      return [...entries, ...revocations.filter((name) => name.includes('-'))]
    })
  while (leftOver().length > 0) {
    stage.note(`left over: ${leftOver().join(', ')}`)
    await world.clock.sleep(10_000)
  }
  const isChecked = async (): Promise<boolean> =>
    stage.referee.checkJournal(await observer.connect(false)).then(
      () => true,
      () => false,
    )
  while (!(await isChecked())) await world.clock.sleep(1_000)
}
