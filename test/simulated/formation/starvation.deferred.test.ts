/** A rollout on a starved machine: every peer gets the CPU only for moments, at random times. */
import { defaultTiming, type Timing } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { newWorld, retire } from './steps.ts'
import type { Replica, World } from './world.ts'

const policy = { replaceAfterMs: 15_000 }
const maxStallMs = 2_000

async function deployed(timing: Partial<Timing>): Promise<World> {
  const world = newWorld()
  world.timing = timing
  await world.addMany(3, policy)
  await world.settle()
  return world
}

function starve(world: World, replica: Replica, untilMs = Infinity): void {
  const stall = async (): Promise<void> => {
    while (replica.isRunning && world.nowMs < untilMs) {
      replica.pause()
      await world.sleep(world.random.integer(0, maxStallMs))
      replica.resume()
      await world.sleep(0.15)
    }
  }
  stall().catch(() => undefined)
}

const epochIn = (world: World): number => Math.max(...world.statuses.map(({ epoch }) => epoch))

async function expectQuickFailover(world: World): Promise<void> {
  const leader = world.leader!
  leader.pause()
  await world.until('another leader', () => world.leader !== leader, 1_500)
  leader.resume()
  await world.advance(200)
}

test('a starved rollout needs at most one election for each replica', async () => {
  const world = await deployed({})
  const epoch = epochIn(world)
  for (const replica of world.running) starve(world, replica)

  for (const old of world.running) {
    const next = await world.add(policy)
    starve(world, next)
    await world.until('the newcomer is ready', () => next.isReady)
    await retire(world, [old])
  }

  await world.until('a leader', () => world.leader !== undefined)
  expect(epochIn(world) - epoch).toBeLessThanOrEqual(3)
})

test('elections that time out on slow connections back off until one succeeds', async () => {
  const world = await deployed({})
  world.delays.dataLagMs = 1_500

  world.crash(world.leader!)

  await world.until('a leader', () => world.leader !== undefined)
})

test('an explicit silentPeerMs never backs off', async () => {
  const world = await deployed(defaultTiming)
  for (const replica of world.running) starve(world, replica, world.nowMs + 8_000)
  await world.advance(8_000 + maxStallMs)
  await world.settle()

  await expectQuickFailover(world)
})

test('failovers are quick again after the starvation, and stay quick when they repeat', async () => {
  const world = await deployed({})
  for (const replica of world.running) starve(world, replica, world.nowMs + 8_000)
  await world.advance(31_000)

  for (let count = 0; count < 6; count += 1) await expectQuickFailover(world)
})
