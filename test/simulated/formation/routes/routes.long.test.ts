/** The choice between direct links and the tunnel. */
import { mailboxAddressOf, noEnvironment } from '@conclave/core/internal'
import { Prober, Tunnel } from '@conclave/net'
import { expect, test } from 'vitest'
import { whyNotReady } from '../../../../packages/conclave/src/peer/monitoring/ready-waits.ts'
import { waitReasonsOf } from '../../../../packages/conclave/src/peer/monitoring/wait-reasons.ts'
import { runSeed } from '../random-runs.ts'
import { newWorld } from '../steps.ts'
import { RoutedService } from './routed-service.ts'

async function pair(firewall: 'drops' | 'rejects' | undefined): Promise<RoutedService> {
  const routed = new RoutedService(newWorld(), { hasBell: true, sharesAddress: false })
  routed.setFirewall(String(firewall), () => firewall)
  await routed.deployment.service.addMany(2)
  await routed.deployment.settle()
  return routed
}

const indirectWarnings = ({ world }: RoutedService): string[] =>
  world.warningTexts.filter((text) => text.includes('talk through the database'))

test('a pair with direct links sends no letter, and reads twice a second', async () => {
  const routed = await pair(undefined)
  const { world, mailboxes } = routed

  await world.advance(15_000)

  expect(routed.routes).toEqual(['direct', 'direct'])
  expect(mailboxes.counts).toMatchObject({ send: 0, active: 0 })
  expect(mailboxes.counts.take).toBeLessThanOrEqual(2 * (1 + world.nowMs / 500))
})

test('a pair behind a firewall warns once with the address, and returns when it opens', async () => {
  const routed = await pair('drops')
  expect(routed.routes).toEqual(['database', 'database'])

  await routed.world.advance(20_000)
  routed.setFirewall('open', () => undefined)
  await routed.untilAllRoutes('direct', 8_000)

  const addresses = indirectWarnings(routed).map((text) => /:(\d+),/.exec(text)?.[1])
  expect(addresses.toSorted()).toEqual(['1', '2'])
})

test('U23: a replica whose address is vacant stays on its detour through an outage of the mailboxes', async () => {
  const routed = await pair('rejects')
  const { world } = routed

  routed.mailFaultOf = () => 'refuses'
  await world.advance(7_000)
  expect(routed.routes).toEqual([])
  const refusals = world.statuses.flatMap((status) => status.refusals).join()
  expect(refusals).not.toMatch('nothing listens')
  routed.mailFaultOf = () => undefined

  await routed.untilAllRoutes('database', 6_000)
})

test('two followers replace a direct link that has fallen silent', async () => {
  const routed = await pair(undefined)
  const { world, deployment } = routed
  await deployment.service.add()
  await deployment.settle()
  await world.advance(13_000)
  const followers = deployment.pods.slice(1)

  routed.setFirewall('between the followers', (...ends) =>
    ends.every((one) => followers.includes(one)) ? 'drops' : undefined,
  )

  await world.until('a detour', () => routed.routes.includes('database'), 20_000)
  await deployment.settle()
  expect(routed.routes.filter((one) => one === 'database')).toHaveLength(2)
})

test('a script with a wrong secret explains no outage, and the status forgets it', async () => {
  const routed = await pair(undefined)
  const { world, deployment, mailboxes } = routed
  const { peer, inside } = world.leader!
  const { clock } = inside.started.driver
  const openMailbox = mailboxes.opener({ clock, hasBell: true, faultOf: () => undefined })
  const site = { name: '', environment: noEnvironment }
  const tunnel = new Tunnel({ site, openMailbox, clock, warn: () => undefined })
  const asGuest = { standing: 'guest', onAccepted: () => undefined } as const
  const dial: Tunnel['dial'] = (address, purpose) => tunnel.dial(address, purpose, asGuest)
  const script = new Prober({ secret: 'a wrong one', clock, tunnel: { dial } })
  const tryToConnect = async (): Promise<void> => {
    await world.during(script.enter(mailboxAddressOf(peer.status().directoryId!)))
    await world.advance(3_000)
    expect(peer.status().refusals.join()).toMatch(/an unknown process .* has another secret/)
  }

  await tryToConnect()
  await world.advance(90_000)
  expect(peer.status().refusals).toEqual([])

  await tryToConnect()
  deployment.denyBucket(deployment.pods, 'refuses')
  for (let second = 0; second < 15; second += 1) {
    const status = peer.status()
    expect(JSON.stringify([waitReasonsOf(status), whyNotReady(status)])).not.toMatch('secret')
    await world.advance(1_000)
  }
  await world.during(tunnel.close())
})

test('F10: four of five replicas stop beside a slow database, and the fifth needs no recovery', async () => {
  const routed = new RoutedService(newWorld(), { hasBell: true, sharesAddress: false })
  const { world, deployment } = routed
  world.timing = {}
  routed.setFirewall('rejects', () => 'rejects')
  await deployment.service.add()
  await deployment.settle()
  await deployment.service.addMany(4)
  await deployment.settle()
  const last = deployment.pods.find(({ replica }) => replica.peer.status().role === 'follower')!
  const { ensembleId } = last.replica.peer.status()

  // An election then takes longer than the 8 s of a departure.
  routed.mailboxes.travelMs = () => world.random.integer(10, 170)
  await deployment.retire(deployment.pods.filter((one) => one !== last))

  await deployment.settle(5_000)
  expect(last.replica.peer.status()).toMatchObject({ ensembleId })
})

test.each([1, 2, 3])('the random run %d of routes passes', async (seed) => {
  expect((await runSeed(seed, 'routes')).failure).toBeUndefined()
})
