/** Replicas that have the service's URL and secret, but run elsewhere (U24, U25). */
import { noEnvironment, type Environment } from '@conclave/core/internal'
import type { Site } from '@conclave/net'
import { expect, test } from 'vitest'
import type { Pod } from '../recovery/service.ts'
import { ownersIn } from '../registry/steps.ts'
import { newWorld } from '../steps.ts'
import { production, RoutedService } from './routed-service.ts'

const within = (environment: Partial<Environment>): Site => ({
  ...production,
  environment: { ...production.environment, ...environment },
})
const [preview, staging] = [within({ preview: '17' }), within({ id: 'second' })]
const cluster: Site = { name: 'cluster', environment: noEnvironment }

async function serving(firewall: 'drops' | undefined, site = production): Promise<RoutedService> {
  const routed = new RoutedService(newWorld(), { hasBell: true, sharesAddress: false })
  routed.setFirewall(String(firewall), () => firewall)
  await addAt(routed, site)
  await routed.deployment.settle()
  return routed
}

function addAt(routed: RoutedService, site: Site): Promise<Pod> {
  const { port } = routed.deployment.service.pods.at(-1) ?? { port: 0 }
  const { siteOf } = routed
  routed.siteOf = (pod) => (pod.port > port ? site : siteOf(pod))
  return routed.deployment.service.add()
}

test.each([
  { site: cluster, firewall: 'drops', beside: 'add conclave.site=production', after: '=cluster ' },
  { site: preview, firewall: 'drops', beside: 'is the preview', after: 'is the preview' },
  { site: preview, firewall: undefined, beside: 'is the preview', after: 'is the preview' },
  { site: staging, firewall: 'drops', beside: 'environment second', after: '=production/second ' },
  {
    site: staging,
    firewall: undefined,
    beside: 'environment second',
    after: '=production/second ',
  },
] as const)(
  'a stranger ($beside, firewall: $firewall) waits beside the service, and through its full stop',
  async ({ site, firewall, beside, after }) => {
    const routed = await serving(firewall)
    const { world, deployment } = routed
    const { replica } = await addAt(routed, site)
    await world.advance(10_000)
    const second = await addAt(routed, production)
    await world.until('the second replica', () => second.replica.isReady, 6_000)
    expect(replica.peer.status().reason).toMatch(beside)
    expect(world.leader?.peer.status().members).toHaveLength(2)

    await deployment.retire(deployment.pods.filter((pod) => pod.replica !== replica))
    await world.advance(90_000)
    expect(replica.peer.status().reason).toMatch(after)
    expect(ownersIn(deployment)).toHaveLength(1)

    const successor = await addAt(routed, production)
    await world.until('the successor', () => successor.replica.isReady, 15_000)
    await world.advance(10_000)
    expect(successor.replica.peer.status().members).toHaveLength(1)
    expect(replica.isReady).toBe(false)
  },
)

test('a stranger that has waited since before the first start does not join', async () => {
  const routed = new RoutedService(newWorld(), { hasBell: true, sharesAddress: false })
  const pods = [await addAt(routed, production), await addAt(routed, staging)]

  await routed.world.advance(120_000)

  expect(pods.filter(({ replica }) => replica.isReady)).toHaveLength(1)
  expect(routed.world.leader?.peer.status().members).toHaveLength(1)
})

test('the replicas of one preview are a service of their own', async () => {
  const routed = await serving(undefined, preview)

  await addAt(routed, preview)
  await routed.deployment.settle()

  expect(routed.routes).toEqual(['direct', 'direct'])
})

test('a leader that states no environment keeps that of the service', async () => {
  const routed = await serving('drops')
  const { world, deployment } = routed
  const { pods } = deployment
  await addAt(routed, { ...production, environment: noEnvironment })
  await deployment.settle()
  await deployment.retire(pods)
  await deployment.settle()
  await deployment.retire(deployment.pods)

  const { replica } = await addAt(routed, staging)
  await world.advance(60_000)

  expect(replica.peer.status().reason).toMatch('runs in the environment first of Railway')
})
