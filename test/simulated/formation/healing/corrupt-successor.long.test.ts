/** Voters of a replaced ensemble return when only a corrupt store is left of its successor. */
import { expect, test } from 'vitest'
import { backedUp } from '../backup/steps.ts'
import { deployed as deployedWithRegistry } from '../registry/steps.ts'
import type { Service } from './service.ts'
import { create, deployed, epochIn, has, three } from './steps.ts'

const services: Readonly<Record<string, () => Promise<Service>>> = {
  'no backup': deployed,
  'a backup': backedUp,
  'a registry': async () => (await deployedWithRegistry(3)).service,
}
const cases = Object.keys(services).flatMap((setup) =>
  [1, 2].map((count) => [count, setup] as const),
)

test.each(cases)('F14: %i of three old voters end the outage, with %s', async (count, setup) => {
  const service = await services[setup]!()
  const { world } = service
  const [survivor, ...old] = three(service)
  await create(survivor, '/before')
  await world.advance(1_000)
  for (const pod of old) service.crash(pod)
  for (const pod of old) service.unlist(pod)
  const added = await service.addMany(2)
  await service.timeToWrite(60_000)
  await world.settle()
  await create(survivor, '/by-the-successor')
  await world.advance(11_000)
  const epoch = epochIn(service)

  for (const pod of [...added, ...old.slice(count)]) service.lose(pod)
  service.crash(survivor)
  survivor.disk.isCorrupt = true
  for (const pod of [survivor, ...old.slice(0, count)]) await service.start(pod)
  await service.addMany(2 - count)
  await service.timeToWrite(90_000)
  await world.settle()

  expect(epochIn(service)).toBeGreaterThan(epoch)
  for (const pod of three(service)) {
    expect(has(pod, '/before')).toBe(true)
    expect(has(pod, '/by-the-successor')).toBe(setup !== 'no backup')
  }
})
