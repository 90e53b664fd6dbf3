/** Whom a replica believes: ensembles never mix, DNS may be partial or slow, and a wait names its true cause. */
import { describe, expect, test } from 'vitest'
import { ensemblesIn, newWorld, portsOf, retire, settled, statusOf, waitsIn } from './steps.ts'
import type { Policy, Replica, World } from './world.ts'

/** Returns production and staging, each with its own name in DNS. Staging has freed an address, and still stores it. */
async function twoServices(
  policyOf: (service: string) => Policy = (service) => ({ service }),
): Promise<{ world: World; freedPort: number }> {
  const world = newWorld()
  world.dns = (asker) => portsOf(world.runningOf(world.serviceOf(asker)))
  await world.addMany(3, policyOf('shop'))
  const [freed] = await world.addMany(3, policyOf('staging'))
  await world.settle()
  await retire(world, [freed!])
  await world.advance(1_500)
  return { world, freedPort: freed!.place }
}

const rivalsIn = (world: World): unknown[] => world.statuses.flatMap((one) => one.otherEnsembles)

describe('two services', () => {
  test('F9: a member at an address that another service stores is no second ensemble', async () => {
    const { world, freedPort } = await twoServices()
    const [moved] = world.runningOf('shop')
    await world.close(moved!)

    await world.start(moved!, freedPort)
    await world.advance(11_000)

    expect(rivalsIn(world)).toEqual([])
  })

  test('F9: empty replicas at such an address begin their own ensemble', async () => {
    const { world, freedPort } = await twoServices()

    await world.add({ service: 'new' }, freedPort)
    await world.advance(6_000)
    await world.addMany(2, { service: 'new' })

    await world.settle()
    expect(world.oracle.ensembles.size).toBe(3)
  })

  test('F9: names keep them apart while stale DNS lists a replica for the wrong one', async () => {
    const { world, freedPort } = await twoServices((service) => ({ service, name: service }))
    const { dns } = world
    world.dns = async (asker) => [...(await dns(asker)), freedPort]

    await world.add({ service: 'shop', name: 'shop' }, freedPort)
    await world.advance(11_000)

    await world.settle()
    expect(rivalsIn(world)).toEqual([])
  })

  test('F3: a misspelt name begins no second ensemble, and no name matches any', async () => {
    const world = await settled(3, { name: 'shop' })
    const misspelt = await world.addMany(3, { name: 'shpo' })
    await world.advance(8_000)

    for (const { waitsFor } of misspelt.map(statusOf))
      expect(waitsFor).toMatch('under the name "shop"')
    for (const replica of misspelt) world.lose(replica)
    await world.add()
    await world.settle()
  })

  test('F3: a replica that is unlisted still keeps newcomers from a bootstrap', async () => {
    const world = await settled(3)
    const old = world.running
    world.dns = () => portsOf(world.running.filter((one) => !old.includes(one)))
    await world.advance(11_000)
    await world.addMany(3)

    await retire(world, old)

    await world.settle()
    expect(world.oracle.ensembles.size).toBe(1)
  })
})

describe('DNS', () => {
  test.each([
    [4, 3],
    [7, 2],
  ])('%i replicas begin one ensemble, although each answer has %i of them', async (count, size) => {
    const world = newWorld()
    world.dns = () => world.shuffled(world.ports).slice(0, size)
    await world.addMany(count)

    await world.settle()

    expect(world.oracle.ensembles.size).toBe(1)
  })

  test('an address that was listed and is dead blocks no bootstrap', async () => {
    const world = newWorld()
    const [gone] = await world.addMany(2)
    await world.advance(2_000)
    world.lose(gone!)
    await world.addMany(2)

    await world.until('an ensemble', () => world.isSettled(), 6_000)
  })

  test('a late answer counts, and no second lookup begins before it', async () => {
    const world = newWorld()
    const asking = new Set<Replica>()
    let overlapCount = 0
    world.dns = async (asker) => {
      if (asking.has(asker)) overlapCount += 1
      asking.add(asker)
      await world.sleep(12_000)
      asking.delete(asker)
      return world.ports
    }
    await world.addMany(3)
    await world.advance(6_000)
    expect(world.statuses[0]?.discoveryFailure).toBe('no answer within 5000 ms')

    await world.settle()

    expect(overlapCount).toBe(0)
  })
})

describe('the cause of a wait', () => {
  test('with bootstrap off, it is the address that fails', async () => {
    const world = newWorld()
    world.dns = () => [99]
    await world.add({ bootstrap: false })
    await world.advance(1_000)

    expect(waitsIn(world)).toEqual([expect.stringContaining('memory:99 cannot be reached')])
  })

  test('behind a firewall, it is no reason for a recovery; with the voters gone, it is', async () => {
    const world = await settled(3)
    const [alone, ...others] = world.running
    world.cutOff([alone!])
    const isAdvised = (): boolean => statusOf(alone!).waitsFor?.includes('recover') === true
    expect(await world.reaches(isAdvised, 15_000)).toBe(false)
    expect(statusOf(alone!).waitsFor).toMatch(/do not answer: memory:\d cannot be reached/)

    for (const replica of others) world.lose(replica)
    await world.advance(2_000)

    expect(statusOf(alone!).waitsFor).toMatch('conclave recover')
    expect(ensemblesIn(world)).toHaveLength(1)
  })

  test('beside another ensemble that has a leader, it is no reason for a recovery', async () => {
    const world = await settled(3)
    const [survivor] = world.running
    for (const replica of world.running.slice(1)) world.lose(replica)
    world.crash(survivor!)
    await world.addMany(3)
    await world.until('a new ensemble', () => world.isSettled())

    await world.start(survivor!)
    await world.advance(5_000)

    expect(statusOf(survivor!).waitsFor).toMatch(
      /memory:\d belongs to ensemble \d+, which has a leader/,
    )
    expect(statusOf(survivor!).waitsFor).not.toMatch('conclave recover')
  })
})
