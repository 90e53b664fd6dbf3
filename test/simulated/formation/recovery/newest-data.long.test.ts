/** Automatic recovery gives up neither the newer data nor the last copy. */
import { describe, expect, test } from 'vitest'
import type { Pod, Service } from './service.ts'
import { allWaitFor, create, deployed, has, three } from './steps.ts'

describe('a survivor that is stopped early in the hold', () => {
  async function besideCorruptStore(): Promise<[Service, survivor: Pod, corrupt: Pod]> {
    const service = await deployed()
    const [survivor, corrupt, lost] = three(service)
    await create(survivor, '/kept')
    service.lose(lost)
    service.crash(corrupt)
    corrupt.disk.isCorrupt = true
    await service.world.advance(3_000)
    await service.start(corrupt)
    await service.add()
    return [service, survivor, corrupt]
  }

  test('F14: restarts of the corrupt replica do not delay the recovery', async () => {
    const [service, , corrupt] = await besideCorruptStore()
    await service.world.advance(20_000)

    await service.close(corrupt)
    await service.start(corrupt)

    await service.timeToWrite(16_000)
  })

  test('F19: it does not leave its data to an older log', async () => {
    const service = await deployed(4)
    const { world } = service
    const older = service.running.find(({ replica }) => !world.voters.includes(replica))!
    const [survivor, ...lost] = service.running.filter((pod) => pod !== older) as [Pod, Pod, Pod]
    world.cutOff([older.replica])
    await create(survivor, '/newest')
    service.crash(older)
    for (const pod of lost) service.lose(pod)
    await world.advance(3_000)
    world.heal()
    await service.start(older)
    await service.addMany(2)
    await world.advance(3_000)

    await service.close(survivor)
    service.lose(survivor)

    await service.timeToWrite(130_000)
    await world.settle()
    expect(has(older, '/newest')).toBe(true)
  })
})

test.each([
  { corruptCount: 1, text: 'do not answer: start a quorum' },
  { corruptCount: 2, text: 'too many voters have corrupt stores' },
])('F21: the status counts no vote of a corrupt store: $text', async ({ corruptCount, text }) => {
  const service = await deployed(3, { volumes: true })
  const [survivor, ...others] = service.running
  for (const pod of others) service.crash(pod)

  for (const pod of others.slice(0, corruptCount)) {
    pod.disk.isCorrupt = true
    await service.start(pod)
  }
  await service.world.advance(8_000)

  allWaitFor(service, text)
  expect(await service.recover(survivor!)).toBe(true)
})
