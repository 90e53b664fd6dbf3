/** Plays one script twice: on a queue that never spills, and under faults on one that nearly always does. */
import { deepStrictEqual } from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { ensemble } from '@conclave/testing'
import { readLedger } from '../../../src/table/size.ts'
import { jobStates } from '../../../src/queue/arguments.ts'
import { codeOf, layout } from '../helpers.ts'
import { entropyFor } from '../random-workflows/entropy.ts'
import { withDefaultSize } from './default-size.ts'
import { ballastBytes, Player, Runs } from './player.ts'
import { drawScript, type Step } from './script.ts'
import { World, type Process } from './world.ts'

export interface Comparison {
  readonly failure: string | undefined
  readonly stepCount: number
  /** After how many steps the table had rows. */
  readonly spilledCount: number
}

export async function runSeed(seed: number): Promise<Comparison> {
  const steps = drawScript(entropyFor('script', seed))
  const progress = { stepCount: 0, spilledCount: 0 }
  try {
    const expected = await play(seed, steps, undefined, { ...progress })
    await play(seed, steps, expected, progress)
    return { failure: undefined, ...progress }
  } catch (error) {
    const step = JSON.stringify(steps[progress.stepCount] ?? 'the end').slice(0, 300)
    const repeat = `Repeat with: npm run suite -- sim:tail --first ${seed} --seeds 1`
    const failure = `seed ${seed}, step ${progress.stepCount}: ${step}\n${String((error as Error).stack).slice(0, 4_000)}\n${repeat}`
    return { failure, ...progress }
  }
}

/** With `expected`, the queue spills, and this throws at the first other answer. */
async function play(
  seed: number,
  steps: readonly Step[],
  expected: readonly unknown[] | undefined,
  progress: { stepCount: number; spilledCount: number },
): Promise<unknown[]> {
  using changes = new DisposableStack()
  changes.use(withDefaultSize(expected === undefined ? 1024 ** 3 : ballastBytes))
  await using group = await ensemble({ peers: 1, seed })
  const runs = new Runs()
  const world = new World(group, expected !== undefined, runs.perform)
  const observer = await world.start()
  const player = new Player(
    world,
    runs,
    observer,
    await Array.fromAsync({ length: 3 }, () => world.start()),
  )
  await observer.queue.pause()
  const answers: unknown[] = []
  let last: unknown
  for (const [at, step] of steps.entries()) {
    // Without an expectation, the queue has settled once nothing changes any more.
    const isExpected = (answer: unknown): boolean =>
      expected === undefined
        ? isDeepStrictEqual(last, (last = answer))
        : isDeepStrictEqual(answer, expected[at])
    last = undefined
    answers.push(await player.play(step, isExpected))
    if (expected !== undefined) deepStrictEqual(answers[at], expected[at])
    progress.stepCount += 1
    if ((world.table?.rows.length ?? 0) > 0) progress.spilledCount += 1
  }
  if (expected !== undefined) await checkEnding(world, observer)
  return answers
}

/** The receipts have the size of the jobs, the tail closes once it is empty, and no loss was reported. */
async function checkEnding(world: World, { app, queue }: Process): Promise<void> {
  await world.outlastOutage()
  for (const state of jobStates) await queue.clear({ state })
  const session = await app.session()
  const leftovers = async (): Promise<string[]> => {
    const znodes = await Array.fromAsync(session.scan(layout.root, { depth: 'subtree' }))
    return znodes
      .map(({ path }) => path)
      .filter((path) => /\/(arrivals|(ids|data)\/\d+\/)/.test(path))
  }
  // The result of an awaited job stays for a minute.
  for (let count = 0; count < 30 && (await leftovers()).length > 0; count += 1) {
    await world.startWorkers()
    await world.group.advance(5_000)
  }
  const [{ size }, { bytes }] = [await readLedger(session, layout), await queue.counts()]
  const losses = world.reports.filter(
    (error) => codeOf(error) === 'STORAGE_FAILED' && !String(error).includes('the test has failed'),
  )
  deepStrictEqual(
    {
      znodes: await leftovers(),
      rows: world.table?.rows,
      size: [size.keyCount, size.bytes],
      losses,
    },
    { znodes: [], rows: [], size: [0, bytes], losses: [] },
  )
}
