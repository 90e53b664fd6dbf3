/** The rules of ADR 0081, under random delays, losses, arrivals and freezes. `SEEDS=5000` makes it a long run. */
import { env } from 'node:process'
import { expect, test } from 'vitest'
import { World, type Process } from './world.ts'

const seedCount = Number(env['SEEDS'] ?? 100)

/** Runs each seed, and returns what they have found. */
function eachSeed(run: (world: World, report: (problem: string) => void) => void): string[] {
  const problems: string[] = []
  for (let seed = 1; seed <= seedCount && problems.length === 0; seed += 1)
    run(new World(seed), (problem) => problems.push(`seed ${seed}: ${problem}`))
  return problems.slice(0, 3)
}

/** Starts 2 to 10 processes within 300 ms. Each calls `work` in bursts from its start on. */
function serve(world: World, work: (process: Process) => void): void {
  const { random } = world
  const processCount = random.pick([2, 2, 3, 3, 4, 10])
  for (let count = 0; count < processCount; count += 1) {
    world.after(random.chance(0.3) ? random.integer(0, 300) : 0, () => {
      const process = world.start()
      const meanMs = random.pick([1, 4, 10]) * processCount ** 2
      const maxBurst = random.pick([1, 5, 40])
      const burst = (): void => {
        for (let left = random.integer(1, maxBurst); left > 0; left -= 1) work(process)
        const pauseMs = random.exponential(meanMs)
        if (world.nowMs + pauseMs < 600) world.after(pauseMs, () => process.run(burst))
      }
      process.run(burst)
    })
  }
  world.advance(2_000)
}

function disturb(world: World): void {
  const isLossy = world.random.chance(0.3)
  // A loss takes some ticks to repair, and these delays leave that within the time of a contact.
  world.maxDelayMs = isLossy ? 5 : world.random.pick([1, 20, 60])
  if (isLossy) world.after(350, () => (world.lossChance = 0.002))
}

test('processes in contact never exceed a limit together, and refuse nobody below it', () => {
  const problems = eachSeed((world, report) => {
    disturb(world)
    const { random } = world
    const [limit, maxCost] = [random.pick([1, 5, 30, 200]), random.pick([1, 1, 3])]
    const totals = new Map<string, number>()
    let openCount = 0
    serve(world, (process) => {
      // A new key every 50 ms, so that most of a run is near a limit.
      const key = String(Math.floor(world.nowMs / 50) + random.integer(0, 1))
      const cost = random.integer(1, Math.min(maxCost, limit))
      openCount += 1
      process.take(key, cost, limit, (used) => {
        openCount -= 1
        const total = (totals.get(key) ?? 0) + cost
        if (used > 0) totals.set(key, total)
        if (used > 0 !== total <= limit)
          report(`${process.id} ${used > 0 ? 'allows' : 'refuses'} ${total} of ${limit}`)
      })
    })
    if (openCount > 0) report(`${openCount} takes are never decided`)
    for (const [key, total] of totals) {
      if (world.processes.some((process) => process.used(key) !== total))
        report(`the counts of ${key} differ at the end`)
    }
  })

  expect(problems).toEqual([])
})

test('without a known limit, each hit gets a number of its own', () => {
  const problems = eachSeed((world, report) => {
    disturb(world)
    let count = 0
    serve(world, (process) =>
      process.take('a', 1, undefined, (used) => {
        if (used !== (count += 1)) report(`hit ${count} has the number ${used}`)
      }),
    )
  })

  expect(problems).toEqual([])
})

test('a frozen process delays the others once, for at most 300 ms, and counts all when it continues', () => {
  const problems = eachSeed((world, report) => {
    const { random } = world
    const [frozen, ...others] = Array.from({ length: random.integer(2, 4) }, () => world.start())
    const frozenMs = 100 + random.unit() * 100
    let thaw = (): void => undefined
    let total = 0
    world.after(frozenMs, () => (thaw = frozen!.freeze()))
    const take = (process: Process): void => {
      const askedMs = world.nowMs
      process.take('a', 1, undefined, () => {
        total += 1
        const maxMs = askedMs < frozenMs + 350 ? 300 : 20
        if (process !== frozen && world.nowMs - askedMs > maxMs)
          report(`a take at ${askedMs} has waited ${world.nowMs - askedMs} ms`)
      })
      if (world.nowMs < 700)
        world.after(random.exponential(10), () => process.run(() => take(process)))
    }
    for (const process of world.processes) process.run(() => take(process))
    world.advance(1_500)
    thaw()
    world.advance(1_000)
    if ([frozen!, ...others].some((process) => process.used('a') !== total))
      report('the counts differ at the end')
  })

  expect(problems).toEqual([])
})

test('a new process counts each take once, however many processes have crashed before', () => {
  const problems = eachSeed((world, report) => {
    const { random, processes } = world
    world.maxDelayMs = random.pick([1, 20])
    for (let left = random.integer(2, 4); left > 0; left -= 1) world.start()
    let total = 0
    const takeSome = (): void => {
      for (const process of processes) {
        const cost = random.integer(1, 3)
        if (random.chance(0.7))
          process.run(() => process.take('a', cost, 1_000, () => (total += cost)))
      }
      world.advance(500)
    }
    for (let round = 1; round <= 5; round += 1) {
      takeSome()
      world.crash(random.pick(processes))
      if (random.chance(0.5)) takeSome()
      // The others give up on a silent process after five minutes.
      if (random.chance(0.2)) world.advance(400_000)
      world.start()
      world.advance(500)
      const counts = processes.map((process) => process.used('a'))
      if (counts.some((count) => count !== total))
        report(`after crash ${round}, the counts are ${counts.join()}, and not ${total}`)
    }
  })

  expect(problems).toEqual([])
})

test.each(['both ways', 'one way'])(
  'processes that are cut off %s limit for themselves, and then add up',
  (how) => {
    const world = new World(1)
    const all = [world.start(), world.start()]
    const burst = (key: string): number => {
      let count = 0
      for (const process of all) {
        for (let left = 8; left > 0; left -= 1)
          process.run(() => process.take(key, 1, 5, (used) => (count += Math.sign(used))))
      }
      world.advance(1_000)
      return count
    }
    world.advance(100)
    world.isCut = (from) => how === 'both ways' || from === all[0]
    const cutCount = burst('a')
    world.isCut = () => false
    for (const process of all) process.run(() => process.agreement.contacts.onGap())
    world.advance(1_000)

    expect(cutCount).toBeGreaterThanOrEqual(5)
    expect(all.map((process) => process.used('a'))).toEqual([cutCount, cutCount])
    expect(burst('b')).toBe(5)
  },
)

/** Returns a function that takes once at a process, and one that returns the cost of the allowed takes. */
function keyOf(
  limit: number,
): [take: (process: Process, cost: number) => void, total: () => number] {
  let total = 0
  const take = (process: Process, cost: number): void =>
    process.run(() => process.take('a', cost, limit, (used) => (total += used > 0 ? cost : 0)))
  return [take, () => total]
}

test('a process that hears of takes only through a third one does not decide alone', () => {
  const world = new World(1)
  const [first, second, third] = [world.start(), world.start(), world.start()]
  const [take, total] = keyOf(90)
  world.advance(100)
  world.isSlow = (from, to) => from === first && to === third
  take(first, 30)
  world.advance(5)
  take(second, 60)
  world.advance(50)
  take(third, 10)
  world.advance(1_000)

  expect(total()).toBe(90)
})

test('a confirmation behind a lost batch does not count', () => {
  const world = new World(1)
  const [first, second] = [world.start(), world.start()]
  const [take, total] = keyOf(10)
  world.advance(100)
  world.lossChance = 1
  take(first, 5)
  world.lossChance = 0
  take(second, 8)
  world.advance(1_000)

  expect(total()).toBe(5)
})
