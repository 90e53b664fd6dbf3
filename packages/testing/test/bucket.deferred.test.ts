/** Test ensembles whose `ensemble` is a bucket, and the outages that last without that option. */
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

async function counterAt(group: TestEnsemble, id: number) {
  const app = await join(group.peer(id), '/shop', { clock: group.clock, onError: () => undefined })
  return app.counter('orders')
}

const idsOf = (group: TestEnsemble): number[] => group.peers.map(({ id }) => id)

test('with discovery and backup, two crashed replicas of three stop writes until they restart, and keep ids and data', async () => {
  await using group = await ensemble({ discovery: true, backup: true })
  const [survivor, ...others] = group.peers.toSorted((a, b) => a.role.localeCompare(b.role))
  const session = await group.leader!.session()
  group.partition([survivor!.id])
  await session.create('/acknowledged')
  for (const { id } of others) group.crash(id)
  group.heal()

  await expect(survivor!.session({ timeoutMs: 60_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  for (const { id } of others) await (await group.restart(id)).ready()
  expect(await (await survivor!.session()).exists('/acknowledged')).toBeTruthy()
  expect(idsOf(group)).toEqual([1, 2, 3])
  group.checkHistory()
})

test.each([1, 2])('discovery without a bucket starts %i replicas', async (peers) => {
  await using group = await ensemble({ peers, discovery: true })
  expect(group.peers).toHaveLength(peers)
  expect(await (await counterAt(group, peers)).add(1)).toBe(1)
})

test.each([1, 2])(
  'either of two replicas keeps its session when replica %i crashes',
  async (id) => {
    await using group = await ensemble({ peers: 2, discovery: true, backup: true })
    const session = await group.peer(3 - id).session()
    await session.create('/held', '', { mode: 'ephemeral' })
    group.crash(id)
    await group.advance(10)

    await session.create('/later', '', { timeoutMs: 4_000 })
    await (await group.restart(id)).ready()
    await group.until(() => group.leader?.status().failuresTolerated === 1)
    expect(await session.exists('/held')).toBeTruthy()
    group.checkHistory()
  },
)

test('one of two replicas continues in a partition, and the other returns after it', async () => {
  await using group = await ensemble({ peers: 2, bucket: true })
  const orders = await counterAt(group, group.leader!.id)
  group.partition([1], [2])
  const beganMs = group.nowMs

  expect(await orders.add(1)).toBe(1)
  expect(group.nowMs - beganMs).toBeLessThan(6_000)
  group.heal()
  await group.until(() => group.leader?.status().failuresTolerated === 1)
  expect(await (await counterAt(group, 2)).add(1)).toBe(2)
  group.checkHistory()
})

test('the last of three replicas recovers after the hold, with the same peer and app', async () => {
  await using group = await ensemble({ bucket: true })
  expect(group.peers.map(({ role }) => role)).toEqual(['leader', 'follower', 'follower'])
  const [survivor, orders] = [group.peer(3), await counterAt(group, 3)]
  await orders.add(1)
  group.crash(1)
  group.crash(2)
  await group.advance(10_000)
  expect(group.leader).toBeUndefined()

  await group.until(() => group.leader)
  expect(group.leader).toBe(survivor)
  expect(await orders.add(1)).toBe(2)
  // The survivor now has the id of a crashed peer.
  expect(group.peer(1)).toBe(survivor)
  await (await group.restart(1)).ready()
  await group.replace(2)
  await group.until(() => group.leader?.status().members.length === 3)
  expect(new Set(idsOf(group)).size).toBe(3)
  expect(await orders.add(1)).toBe(3)
  group.checkHistory()
})

test.each(['crash', 'close'])('a %s interrupts a peer that replaces its store', async (verb) => {
  await using group = await ensemble({ bucket: true })
  const survivor = group.peer(3)
  group.crash(1)
  group.crash(2)
  await group.advance(1_000)
  const waiting = survivor.ready().catch((error: unknown) => error)
  await new Promise((resolve) => {
    group.advance(60_000).catch(() => undefined)
    survivor.on('role', () => survivor.status().reason.includes('opens again') && resolve(null))
  })

  if (verb === 'close') await group.close()
  else group.crash(survivor.id)
  const restarted = verb === 'crash' ? await group.restart(survivor.id) : undefined
  expect(await waiting).toMatchObject({ code: verb === 'close' ? 'PEER_CLOSED' : 'PEER_FAILED' })
  await restarted?.ready()
})

test('a lone replica is replaced, and loses no write, even by a crash', async () => {
  await using group = await ensemble({ peers: 1, discovery: true, backup: true })
  await (await counterAt(group, 1)).add(1)
  const orders = await counterAt(group, (await group.replace(1)).id)
  expect(await orders.add(1)).toBe(2)

  await orders.add(1)
  group.crash(1)
  expect(await (await counterAt(group, (await group.replace(1)).id)).add(1)).toBe(4)
  group.checkHistory()
})

test('replicas of a bucket keep their data through scaling, a rollout and a full replacement', async () => {
  await using group = await ensemble({ peers: 2, bucket: true })
  await (await counterAt(group, 1)).add(1)
  for (const id of idsOf(group)) await group.replace(id)
  await group.add()
  expect(await group.replaceAll()).toHaveLength(3)

  expect(await (await counterAt(group, group.leader!.id)).add(1)).toBe(2)
  group.checkHistory()
})

test.each([{ discovery: false }, { backup: false }])('bucket contradicts %o', async (other) => {
  await expect(ensemble({ bucket: true, ...other })).rejects.toMatchObject({ code: 'BAD_OPTION' })
})
