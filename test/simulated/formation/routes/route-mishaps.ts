/**
 * Random runs in which the direct routes and the tunnel fail, return and flap, also in one direction only. After each fault, the
 * service must serve on whichever route is left. In the end it must return to direct links, and leave the mailboxes alone.
 */
import type { World } from '../world.ts'
import type { Firewall } from './direct-network.ts'
import { contendForLock } from './lock-work.ts'
import { RoutedService } from './routed-service.ts'

/** Outlasts a recovery after all replicas were cut off, and the wait of a replica that has lost its vote repeatedly. */
const settleMs = 70_000

type Mishap = (routed: RoutedService) => void | Promise<void>
const ofFirewall: Mishap[] = [closeFirewall, closeFirewall, flapFirewall, openFirewall]
const others: Mishap[] = [cutMailbox, flapMailbox, loseLetters, stopDatabase, replacePod]

export async function routeMishaps(world: World): Promise<'restored'> {
  const podCount = world.pick([2, 2, 2, 3])
  // Polls are the most expensive part of a run.
  const hasBell = podCount > 2 || world.random.chance(0.85)
  const hosting = { hasBell, sharesAddress: world.random.chance(0.15) }
  const routed = new RoutedService(world, hosting)
  const { deployment } = routed
  const locks = contendForLock(deployment.service)
  world.note(JSON.stringify(hosting))
  if (world.random.chance(0.5)) routed.setFirewall('drops all', () => 'drops')
  await deployment.service.add()
  // Replicas that start together probe each other throughout the wait of a first deploy.
  if (world.random.chance(0.9)) await world.until('a leader', () => world.leader !== undefined)
  await deployment.service.addMany(podCount - 1)
  await deployment.settle(settleMs)
  for (let count = 0; count < 2; count += 1) {
    await world.pick(ofFirewall)(routed)
    await world.advance(world.pick([0, 1_500, 6_000]))
    await world.pick(others)(routed)
    await deployment.settle(settleMs)
    if (routed.routes.includes('database')) world.covered.push('a link through the database')
    if (new Set(routed.routes).size > 1) world.covered.push('both routes at once')
  }
  const { ownerCount } = locks
  if (!hosting.sharesAddress) await returnToDirectLinks(routed)
  // After a recovery, the lock of a dead replica lasts for the grace of a minute.
  await world.until('another owner of the lock', () => locks.ownerCount > ownerCount, 2 * settleMs)
  await deployment.settle(settleMs)
  return 'restored'
}

function openFirewall(routed: RoutedService): void {
  routed.setFirewall('open', () => undefined)
}

function closeFirewall(routed: RoutedService): void {
  const { world, deployment } = routed
  const [one, other] = world.shuffled(deployment.pods)
  const how = world.pick<Firewall>(['drops', 'drops', 'rejects'])
  const rules: Record<string, (from: unknown, to: unknown) => boolean> = {
    all: () => true,
    'all of': (from, to) => from === one || to === one,
    'all to': (_, to) => to === one,
    'all from': (from) => from === one,
    'one direction from': (from, to) => from === one && to === other,
  }
  const [name, isClosed] = world.pick(Object.entries(rules))
  if (/to|from/.test(name)) world.covered.push('a firewall in one direction')
  routed.setFirewall(`${how} ${name} port ${one?.port}`, (from, to) =>
    isClosed(from, to) ? how : undefined,
  )
}

async function flapFirewall(routed: RoutedService): Promise<void> {
  const { world } = routed
  for (let count = world.random.integer(2, 5); count > 0; count -= 1) {
    if (count % 2 === 0) openFirewall(routed)
    else closeFirewall(routed)
    await world.advance(world.random.integer(100, 4_000))
  }
}

/** One pod cannot send, or read, or both, while it still reaches the objects. */
async function cutMailbox(routed: RoutedService, maxMs = 9_000): Promise<void> {
  const { world, deployment } = routed
  const victim = world.pick(deployment.pods)
  const kinds = world.pick([['send'], ['take'], ['send', 'take']])
  const fault = world.pick(['refuses', 'hangs', 'loses the answer'] as const)
  world.note(`the mailbox of port ${victim.port} ${fault}: ${kinds.join(', ')}`)
  routed.mailFaultOf = (pod, kind) => (pod === victim && kinds.includes(kind) ? fault : undefined)
  await world.advance(world.random.integer(100, maxMs))
  world.note('the mailbox works')
  routed.mailFaultOf = () => undefined
}

async function flapMailbox(routed: RoutedService): Promise<void> {
  for (let count = 0; count < 3; count += 1) {
    await cutMailbox(routed, 3_500)
    await routed.world.advance(routed.world.random.integer(100, 1_500))
  }
}

/** Letters are repeated, and others are lost. */
async function loseLetters(routed: RoutedService): Promise<void> {
  const { world } = routed
  world.note('the database loses answers and letters')
  routed.mailFaultOf = () => (world.random.chance(0.2) ? 'loses the answer' : undefined)
  for (let count = 0; count < 10; count += 1) {
    await world.advance(world.random.integer(100, 800))
    if (world.random.chance(0.4)) routed.mailboxes.empty()
  }
  routed.mailFaultOf = () => undefined
}

/** The database crashes, or some pods cannot reach it. */
async function stopDatabase(routed: RoutedService): Promise<void> {
  const { world, deployment } = routed
  const isCrash = world.random.chance(0.6)
  const victims = isCrash ? deployment.pods : deployment.some(1)
  const fault = world.pick(['refuses', 'hangs'] as const)
  deployment.denyBucket(victims, fault)
  routed.mailFaultOf = (pod) => (victims.includes(pod) ? fault : undefined)
  await world.advance(world.pick([500, 4_000, 12_000]))
  if (isCrash) {
    world.covered.push('a crash of the database')
    deployment.goBack()
    routed.mailboxes.empty()
  }
  deployment.denyBucket([])
  routed.mailFaultOf = () => undefined
}

async function replacePod({ world, deployment }: RoutedService): Promise<void> {
  const victim = world.pick(deployment.pods)
  const how = world.pick(['restart', 'kill', 'deploy'])
  world.covered.push(`a ${how}`)
  if (how === 'restart') return deployment.restart(victim)
  if (how === 'kill') deployment.service.lose(victim)
  const { replica } = await deployment.service.add()
  if (how === 'kill') return
  await world.until('the successor is ready', () => replica.isReady, settleMs)
  await deployment.retire([victim])
}

async function returnToDirectLinks(routed: RoutedService): Promise<void> {
  const { world, mailboxes } = routed
  if (routed.routes.includes('database')) world.covered.push('a return to direct links')
  openFirewall(routed)
  await routed.untilAllRoutes('direct')
  let last = { count: -1, atMs: 0 }
  const isQuiet = (): boolean => {
    const count = mailboxes.counts.send + mailboxes.counts.active
    if (count !== last.count) last = { count, atMs: world.nowMs }
    // Longer than the interval of probes. A connection to a killed follower lasts until its keepalives end it.
    return world.nowMs - last.atMs > 5_500
  }
  await world.until('every tunnel is dormant', isQuiet, settleMs)
}
