/** A replica with far less memory than the voters, such as a script, has no vote while it has no room for the data (ADR 0060). */
import { describe, expect, test } from 'vitest'
import { unlimitedMemory } from '../../../../packages/core/src/budgets.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has, reopeningsIn } from '../recovery/steps.ts'
import { statusOf } from '../steps.ts'
import type { Deployment } from './deployment.ts'
import { deployed } from './steps.ts'

const mib = 2 ** 20
/** The tree of these scenarios has some kB. */
const capacities = { ample: 100 * mib, full: 100 }
/** The leader's next probe has been answered after this time. */
const noticedMs = 7_000

function measure({ replica }: Pod, limitMib: number, capacityBytes: number): void {
  const size = { limitBytes: limitMib * mib, capacityBytes }
  const rest = { budget: unlimitedMemory, maxBacklogBytes: Infinity, hasSpareMemory: false }
  replica.inside.started.driver.events.add({ type: 'memory-measured', size, ...rest }, 'world')
}

const rolesOf = (...pods: Pod[]): unknown[] => pods.map(({ replica }) => statusOf(replica).role)
const undersizedAt = ({ replica }: Pod): unknown => replica.inside.started.core.undersizedVoter

/** The leader of a pair is the service, and its follower has run out of room. */
async function withFullScript(): Promise<{ deployment: Deployment; large: Pod; small: Pod }> {
  const deployment = await deployed(2)
  const [large, small] = deployment.pods as [Pod, Pod]
  measure(large, 1_024, capacities.ample)
  measure(small, 256, capacities.full)
  await deployment.world.advance(noticedMs)
  return { deployment, large, small }
}

describe('a replica with far less memory', () => {
  test('loses its vote in a pair when it has no room, and the status says why', async () => {
    const { large, small } = await withFullScript()

    expect(rolesOf(large, small)).toEqual(['leader', 'observer'])
    expect(statusOf(large.replica)).toMatchObject({
      failuresTolerated: 0,
      failoverFailure: expect.stringContaining('its memory has no room for the data') as string,
    })
  })

  test('keeps its vote while it has room, but limits nothing', async () => {
    const deployment = await deployed(2)
    const [large, small] = deployment.pods as [Pod, Pod]
    measure(large, Infinity, Infinity)
    measure(small, 256, capacities.ample)
    await deployment.world.advance(noticedMs)

    expect(deployment.isPair).toBe(true)
    expect(undersizedAt(large)).toBe(statusOf(small.replica).id)
  })

  test('votes again only after a minute with room', async () => {
    const { deployment, large, small } = await withFullScript()
    const { changes } = statusOf(large.replica)
    for (const capacityBytes of [capacities.ample, capacities.full, capacities.ample]) {
      measure(small, 256, capacityBytes)
      await deployment.world.advance(capacityBytes === capacities.full ? noticedMs : 50_000)
    }

    expect(statusOf(large.replica).changes).toEqual(changes)
    await deployment.world.until('a pair', () => deployment.isPair, 10_000 + noticedMs)
  })

  test.each([2, 3])('limits the data if it leads %i replicas', async (count) => {
    const deployment = await deployed(count)
    const [small, ...others] = deployment.pods as [Pod, Pod]
    measure(small, 256, capacities.full)
    for (const one of others) measure(one, 1_024, capacities.ample)
    await deployment.world.advance(2 * noticedMs)

    expect([...rolesOf(small), undersizedAt(small)]).toEqual(['leader', undefined])
  })

  test('gets the data if the service stops', async () => {
    const { deployment, large, small } = await withFullScript()
    await create(large, '/last')
    await deployment.service.close(large)
    await deployment.service.timeToWrite(3_000)

    expect([has(small, '/last'), reopeningsIn(deployment.service)]).toEqual([true, []])
  })

  test('does not keep a larger one from forming a pair', async () => {
    const { deployment, large, small } = await withFullScript()
    const next = await deployment.service.add()
    await deployment.world.advance(noticedMs)

    expect(rolesOf(large, next, small)).toEqual(['leader', 'follower', 'observer'])
    expect(statusOf(large.replica).failuresTolerated).toBe(1)
  })
})

describe('a full replica keeps its vote, and limits the data', () => {
  test.each([
    ['beside one with the same limit', [256]],
    ['beside one with a slightly higher limit', [300]],
    ['beside one that has not measured its memory', [undefined]],
    ['if it is one of two small voters of three', [1_024, 256]],
  ])('%s', async (_, limits) => {
    const deployment = await deployed(limits.length + 1)
    const { pods } = deployment
    measure(pods.at(-1)!, 256, capacities.full)
    for (const [at, limitMib] of limits.entries())
      if (limitMib !== undefined) measure(pods[at]!, limitMib, capacities.ample)
    await deployment.world.advance(noticedMs)

    expect([...rolesOf(pods.at(-1)!), undersizedAt(pods[0]!)]).toEqual(['follower', undefined])
  })
})
