/** Days of virtual time, its start, and tests that wait for real time. */
import { pbkdf2 } from 'node:crypto'
import { promisify } from 'node:util'
import { join, Lock } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

const dayMs = 86_400_000

async function nightlyRuns(group: TestEnsemble): Promise<string[]> {
  const runs: string[] = []
  for (const peer of group.peers) {
    const app = await join(peer, '/shop', { clock: group.clock })
    app.schedule('report', '0 3 * * *', () =>
      runs.push(new Date(group.clock.now()).toISOString().slice(0, 19)),
    )
  }
  return runs
}

test('startsAt sets the wall clock of recipes and znodes', async () => {
  await using group = await ensemble({ startsAt: new Date('2030-01-01T02:59:50Z') })
  const runs = await nightlyRuns(group)
  await group.advance(11_000)

  expect(runs).toEqual(['2030-01-01T03:00:00'])
  const stat = await (await group.peer(1).session()).exists('/shop')
  expect(new Date(stat!.ctime).getUTCFullYear()).toBe(2030)
  await expect(ensemble({ startsAt: new Date('never') })).rejects.toThrow(/option startsAt/)
})

test('days pass with every run on time, with the sessions alive, and with little time for the peers', async () => {
  await using group = await ensemble({ startsAt: Date.UTC(2030, 0, 1) })
  const [runs, session] = [await nightlyRuns(group), await group.peer(2).session()]
  const held = await new Lock(session, '/held', { clock: group.clock }).acquire()
  await group.advance(2 * dayMs)
  await group.until(() => runs.length === 3, { withinMs: 2 * dayMs })

  expect(runs).toEqual([1, 2, 3].map((day) => `2030-01-0${day}T03:00:00`))
  expect(group.clock.now() - Date.UTC(2030, 0, 3, 3)).toBeLessThan(1_000)
  expect(held.signal.aborted).toBe(false)
  expect(group.inside(1).time.peerMs).toBeLessThan(group.nowMs / 100)
  group.checkHistory()
})

test('time jumps over no TTL, no emptied container and no expiry after a crash', async () => {
  await using group = await ensemble({ seed: 3 })
  const [session, doomed] = [await group.peer(1).session(), await group.peer(2).session()]
  await session.create('/ttl', '', { mode: { ttlMs: 3_600_000 } })
  await doomed.create('/lock', '', { mode: 'container' })
  await doomed.create('/lock/owner', '', { mode: 'ephemeral' })
  await group.advance(3_599_000)
  expect(await session.exists('/ttl')).toBeDefined()
  await group.advance(1_500)
  expect(await session.exists('/ttl')).toBeUndefined()

  group.crash(2)
  await group.advance(20_000)
  expect(await session.exists('/lock')).toBeUndefined()
})

test('until() gives up on time, even if the time jumps', async () => {
  await using group = await ensemble()
  const beganMs = group.nowMs

  await expect(group.until(() => false, { withinMs: dayMs })).rejects.toThrow(/waited 86400000 ms/)
  expect(group.nowMs - beganMs - dayMs).toBeLessThan(10)
})

test('with realTime, a holder may do real work while another call waits with a timeout', async () => {
  const work = (): Promise<unknown> => promisify(pbkdf2)('a', 'b', 200_000, 16, 'sha256')
  await using group = await ensemble({ realTime: true, peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [realMs, virtualMs] = [performance.now(), group.nowMs]
  await Promise.all([1, 2].map(() => app.lock('room', work, { timeoutMs: 80_000 })))

  // A timer of Node can be a millisecond early.
  expect(group.nowMs - virtualMs).toBeLessThan(2 * (performance.now() - realMs) + 10)
})

test.each([{ discovery: true, backup: true }, { bucket: true }])(
  'with %o, time jumps between writes, and the bucket has each within 10 s',
  async (options) => {
    await using group = await ensemble(options)
    const session = await group.leader!.session()
    await group.advance(130_000)
    for (let count = 0; count < 30; count += 1) {
      await session.create(`/${count}`)
      await group.advance(10_000)
    }
    const peerMs = group.inside(group.leader!.id).time.peerMs
    for (const { id } of group.peers) group.crash(id)
    const [restored] = await group.replaceAll()

    expect(await (await restored!.session()).exists('/29')).toBeDefined()
    expect(peerMs).toBeLessThan(140_000)
  },
)
