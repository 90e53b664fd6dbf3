/** Two voters of a replaced ensemble return when only a corrupt store of its successor runs. */
import { describe, expect, test } from 'vitest'
import type { Pod, Service } from '../recovery/service.ts'
import { create, epochIn, three } from '../recovery/steps.ts'
import { deployed } from '../registry/steps.ts'
import { allHave, backedUp } from './steps.ts'

function stop(service: Service, pods: readonly Pod[]): void {
  for (const pod of pods) service.crash(pod)
  for (const pod of pods) service.unlist(pod)
}

/** Stops two voters, and lets the third begin a successor, which uploads `/newer`. Returns the two. */
async function replace(service: Service): Promise<readonly Pod[]> {
  const [survivor, ...old] = three(service)
  stop(service, old)
  await service.addMany(2)
  await service.timeToWrite(60_000)
  await service.world.settle()
  await create(survivor, '/newer')
  await service.world.advance(11_000)
  return old
}

async function restartCorrupt(service: Service, pod: Pod): Promise<void> {
  service.crash(pod)
  pod.disk.isCorrupt = true
  await service.start(pod)
}

test('B2: the old voters restore the chain', async () => {
  const { service } = await deployed(3)
  const old = await replace(service)
  const epoch = epochIn(service)
  const [corrupt, ...lost] = three(service)

  for (const pod of lost) service.lose(pod)
  await restartCorrupt(service, corrupt)
  for (const pod of old) await service.start(pod)
  await service.timeToWrite(90_000)
  await service.world.settle()

  expect(epochIn(service)).toBeGreaterThan(epoch)
  expect(allHave(service, '/newer')).toBe(true)
})

describe('B8: beside a corrupt store that has heard its lineage again, the old voters wait', () => {
  async function waiting(): Promise<[Service, corrupt: Pod, intact: readonly Pod[]]> {
    const service = await backedUp()
    const old = await replace(service)
    const [corrupt, first, second] = three(service)
    await create(first, '/not-uploaded')
    stop(service, [first])
    await restartCorrupt(service, corrupt)
    await service.world.advance(4_000)
    stop(service, [second])
    for (const pod of old) await service.start(pod)
    await service.world.advance(60_000)
    expect(service.world.leader).toBeUndefined()
    return [service, corrupt, [first, second]]
  }

  test('until the intact stores return', async () => {
    const [service, , intact] = await waiting()

    for (const pod of intact) await service.start(pod)
    await service.world.settle()

    expect(allHave(service, '/not-uploaded')).toBe(true)
  })

  test('until it is removed', async () => {
    const [service, corrupt] = await waiting()

    service.lose(corrupt)
    await service.add()
    await service.timeToWrite(90_000)
    await service.world.settle()

    expect(allHave(service, '/newer')).toBe(true)
  })
})
