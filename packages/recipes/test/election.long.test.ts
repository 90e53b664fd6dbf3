import type { Session } from 'conclave'
import { Election, type Leader, type Leadership } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionsOf } from './sessions-of.ts'

/** Notes the leaders that a session sees, until the end of the test. */
async function noteLeaders(group: TestEnsemble, session: Session): Promise<(string | undefined)[]> {
  const seen: (string | undefined)[] = []
  const note = async (): Promise<void> => {
    for await (const leader of new Election(session, '/e').changes()) seen.push(leader?.data)
  }
  // Ends with the ensemble.
  note().catch(() => undefined)
  await group.until(() => seen.length > 0)
  return seen
}

describe('Election', () => {
  test('the next candidate leads after the leader resigns, and everybody sees the changes', async () => {
    await using group = await ensemble()
    const [a, b, c] = await sessionsOf(group)
    const seen = await noteLeaders(group, c)
    const first = new Election(a, '/e', { id: 'a' })
    const second = new Election(b, '/e', { id: 'b' })
    const leadership = await first.campaign()
    const next = second.campaign()
    await group.advance(50)
    await leadership.publish('10.0.0.1:80')
    await group.advance(50)
    expect(await second.leader()).toMatchObject({ data: '10.0.0.1:80', token: leadership.token })
    await first.resign()
    await first.resign()
    const token = (await next).token
    await second.resign()
    await group.advance(50)

    expect(token).toBeGreaterThan(leadership.token)
    expect(leadership.signal.aborted).toBe(true)
    expect(seen).toEqual([undefined, 'a', '10.0.0.1:80', 'b', undefined])
  })

  test('the proof of a leadership has the version after each published value', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const leadership = await new Election(session, '/e').campaign()
    const publishing = leadership.publish('one')
    const { path, version } = leadership.proof
    await session.txn().check(path, version).create('/a').commit()
    await publishing

    expect(await session.exists('/a')).toBeDefined()
  })

  test('a leader that campaigns again gets the same leadership, with the present version', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const election = new Election(session, '/e')
    const leadership = await election.campaign()
    await leadership.publish('one')
    const { path, version } = (await election.campaign()).proof
    await session.txn().check(path, version).create('/a').commit()

    expect(await election.campaign()).toBe(leadership)
  })

  test('a candidate campaigns once at a time', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    await new Election(a, '/e').campaign()
    const election = new Election(b, '/e')
    const stopping = new AbortController()
    const campaign = election.campaign({ signal: stopping.signal })

    await expect(election.campaign()).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
    stopping.abort()
    await expect(campaign).rejects.toMatchObject({ code: 'ABORTED' })
  })
})

/** Suspends the session of a peer by cutting it off, for less than the session timeout. */
async function suspend(group: TestEnsemble, session: Session): Promise<void> {
  group.partition([1], [2, 3])
  await group.until(() => session.state === 'suspended')
  group.heal()
  await group.until(() => session.state !== 'suspended')
}

describe('errors that other elections had', () => {
  test('a leader whose session expired does not trust its old znode after the reconnection (LeaderLatch)', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const old = await new Election(a, '/e').campaign()
    const next = new Election(b, '/e').campaign()
    group.partition([1], [2, 3])
    const leadership = await next
    const wasAborted = old.signal.aborted
    group.heal()
    await group.until(() => a.state === 'expired')

    expect(wasAborted).toBe(true)
    expect(old.signal.aborted).toBe(true)
    expect(leadership.signal.aborted).toBe(false)
  })

  test('a leader that reconnects in time leads on, and hands nothing back and forth (LeaderLatch)', async () => {
    await using group = await ensemble({ seed: 3 })
    const [a, b, c] = await sessionsOf(group)
    const first = new Election(a, '/e', { id: 'a' })
    const old = await first.campaign()
    void new Election(b, '/e', { id: 'b' }).campaign().catch(() => undefined)
    await c.sync()
    const seen = await noteLeaders(group, c)
    await suspend(group, a)
    expect([a.state, old.signal.aborted]).toEqual(['connected', true])
    const again = await first.campaign()
    await group.advance(20_000)

    expect(again.signal.aborted).toBe(false)
    expect(again.token).toBe(old.token)
    expect(seen).toEqual(['a'])
  })

  test('a leader enters the queue again if its znode was replaced during a suspension', async () => {
    await using group = await ensemble({ seed: 3 })
    const [a, b] = await sessionsOf(group)
    const election = new Election(a, '/e', { id: 'a' })
    const old = await election.campaign()
    group.partition([1], [2, 3])
    await group.until(() => a.state === 'suspended')
    const { path } = old.proof
    await b.txn().delete(path).create(path, 'not theirs').commit()
    group.heal()
    const campaign = election.campaign()
    await group.advance(1_000)
    expect(await election.leader()).toMatchObject({ data: 'not theirs' })
    await b.delete(path)

    expect((await campaign).proof.path).not.toBe(path)
  })

  test('the release of a leadership does not end the one that has replaced it', async () => {
    await using group = await ensemble({ seed: 3 })
    const [a, b] = await sessionsOf(group)
    const election = new Election(a, '/e')
    const old = await election.campaign()
    let next: Leadership | undefined
    void new Election(b, '/e').campaign().then((leadership) => (next = leadership))
    await suspend(group, a)
    const again = await election.campaign()
    await old.release()
    await group.advance(1_000)
    expect([again.signal.aborted, next]).toEqual([false, undefined])
    await again.release()

    await group.until(() => next)
  })

  test('a campaign during a suspension ends in time, and leaves the queue later', async () => {
    await using group = await ensemble({ seed: 3 })
    const [a, b] = await sessionsOf(group)
    const { clock } = group
    const election = new Election(a, '/e', { clock })
    await election.campaign()
    group.partition([1], [2, 3])
    await group.until(() => a.state === 'suspended')
    const beganMs = group.nowMs
    const campaign = election.campaign({ timeoutMs: 100 })
    await expect(campaign).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
    expect(group.nowMs - beganMs).toBeLessThan(2_000)
    group.heal()

    await new Election(b, '/e', { clock }).campaign()
  })

  test('the time for a campaign includes that for the reconnection', async () => {
    await using group = await ensemble({ seed: 3 })
    const a = await group.peer(1).session({ sessionTimeoutMs: 30_000 })
    const b = await group.peer(2).session()
    const { clock } = group
    const election = new Election(a, '/e', { clock })
    const old = await election.campaign()
    group.partition([1], [2, 3])
    await group.until(() => a.state === 'suspended')
    await b.delete(old.proof.path)
    await new Election(b, '/e', { clock }).campaign()
    const beganMs = group.nowMs
    const campaign = election.campaign({ timeoutMs: 2_000 })
    campaign.catch(() => undefined)
    await group.advance(1_500)
    group.heal()

    await expect(campaign).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(group.nowMs - beganMs).toBeLessThan(2_100)
  })

  test('a campaign rejects at once when its session expires (etcd)', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const leading = await new Election(a, '/e').campaign()
    const campaign = new Election(b, '/e').campaign()
    const failed = expect(campaign).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
    await group.advance(50)
    await group.expireSession(b)
    await failed

    expect(leading.signal.aborted).toBe(false)
  })

  test('a znode with the name of a former leader proves no leadership (etcd)', async () => {
    await using group = await ensemble()
    const [a, b, c] = await sessionsOf(group)
    const former = new Election(a, '/e', { clock: group.clock })
    const old = await former.campaign()
    let next: Leadership | undefined
    void new Election(b, '/e').campaign().then((leadership) => (next = leadership))
    await group.advance(50)
    const { path } = old.proof
    await c.txn().delete(path).create(path, 'not theirs').commit()
    await group.until(() => old.signal.aborted)
    await group.until(() => next)
    const campaign = former.campaign({ timeoutMs: 100 })
    await expect(campaign).rejects.toMatchObject({ code: 'TIMEOUT' })

    expect(next?.signal.aborted).toBe(false)
  })

  test('a process that was stopped for too long knows that it no longer leads, and cannot write (Redlock)', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const old = await new Election(a, '/e').campaign()
    const next = new Election(b, '/e').campaign()
    group.pause(1)
    const leadership = await next
    // Its loop is still blocked, so no event has told it. The signal looks at the clock.
    expect(old.signal.aborted).toBe(true)
    group.resume(1)
    const { path, version } = old.proof

    expect(leadership.token).toBeGreaterThan(old.token)
    await expect(b.txn().check(path, version).create('/late').commit()).rejects.toMatchObject({
      code: 'NO_NODE',
    })
  })
})

test('changes ends with the last leader after quick changes', async () => {
  await using group = await ensemble()
  const sessions = await sessionsOf(group)
  const stopping = new AbortController()
  const seen: (Leader | undefined)[] = []
  const changes = new Election(sessions[2], '/e').changes({ signal: stopping.signal })
  const noting = (async (): Promise<void> => {
    for await (const leader of changes) seen.push(leader)
  })()
  for (let round = 0; round < 6; round += 1) {
    const election = new Election(sessions[round % 2]!, '/e', { id: `r${round}` })
    await election.campaign()
    if (round < 5) await election.resign()
  }
  await group.until(() => seen.at(-1)?.data === 'r5')
  stopping.abort()
  await noting
})
