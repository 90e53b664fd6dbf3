import { setImmediate } from 'node:timers'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { nextTestWarning } from './next-warning.ts'

afterEach(() => vi.useRealTimers())

/** Lets the real event loop run for some turns, without awaiting anything of the ensemble. */
async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) await new Promise((resolve) => setImmediate(resolve))
}

function majorityOf(group: TestEnsemble): number[] {
  return group.peers.filter((peer) => peer !== group.leader).map((peer) => peer.id)
}

describe('virtual time', () => {
  test('advances only while a call is awaited', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const beganMs = group.nowMs
    await turns(100)
    expect(group.nowMs).toBe(beganMs)

    await session.create('/a')
    const answeredMs = group.nowMs
    expect(answeredMs).toBeGreaterThan(beganMs)
    expect(answeredMs).toBeLessThan(beganMs + 20)
    await turns(100)
    expect(group.nowMs).toBe(answeredMs)
  })

  test('advance() lets exactly this time pass, and calls are answered during it', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const beganMs = group.nowMs
    let isAnswered = false
    void session.create('/a').then(() => (isAnswered = true))
    await group.advance(5_000)

    expect(isAnswered).toBe(true)
    expect(group.nowMs).toBe(beganMs + 5_000)
    await group.advance(0)
    expect(group.nowMs).toBe(beganMs + 5_000)
  })

  test('several advance() calls can run at once, and each resolves at its time', async () => {
    await using group = await ensemble()
    const beganMs = group.nowMs
    const woken: number[] = []
    await Promise.all(
      [300, 100, 200].map(async (ms) => {
        await group.advance(ms)
        woken.push(group.nowMs - beganMs)
        await group.advance(1_000)
      }),
    )

    expect(woken.map(Math.round)).toEqual([100, 200, 300])
    expect(group.nowMs).toBe(beganMs + 1_300)
  })

  test('the timeoutMs of a call is virtual time', async () => {
    await using group = await ensemble()
    const former = group.leader!
    const session = await former.session()
    group.partition([former.id], majorityOf(group))
    const beganMs = group.nowMs

    await expect(session.create('/a', '', { timeoutMs: 150_000 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    expect(group.nowMs - beganMs).toBeCloseTo(150_000, -1)
  })

  test('until() waits for a condition, and names it in its TIMEOUT error', async () => {
    await using group = await ensemble()
    const former = group.leader!
    group.crash(former.id)
    const next = await group.until(() => group.leader)
    expect(next).not.toBe(former)

    const beganMs = group.nowMs
    const never = group.until(() => group.leader === former, { withinMs: 1_000 })
    await expect(never).rejects.toMatchObject({ code: 'TIMEOUT' })
    await expect(never).rejects.toThrow('group.leader === former')
    expect(group.nowMs - beganMs).toBeCloseTo(1_000, 0)
  })

  test('time stops if a watch reports nothing for a long time', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const changes = session.watch('/a')
    const next = changes.next()
    await turns(100_000)
    const stoppedMs = group.nowMs
    expect(stoppedMs).toBeGreaterThan(100_000)
    expect(stoppedMs).toBeLessThan(130_000)
    await turns(100)
    expect(group.nowMs).toBe(stoppedMs)

    await (await group.peer(2).session()).create('/a')
    expect((await next).value).toMatchObject({ type: 'created', path: '/a' })
  })

  test('a call that cannot be answered causes one warning, with the call and what to do', async () => {
    await using group = await ensemble()
    const former = group.leader!
    const session = await former.session()
    const others = majorityOf(group)
    for (const id of others) group.crash(id)
    const warned = nextTestWarning()
    const waiting = session.create('/a')

    const warning = await warned
    expect(warning.message).toContain(`create /a of session ${session.id}`)
    expect(warning.message).toContain('restart()')
    await Promise.all(others.map((id) => group.restart(id)))
    expect((await waiting).path).toBe('/a')
  })
})

describe('with the fake timers of a test runner', () => {
  test('calls are answered, and the fake time does not change', async () => {
    vi.useFakeTimers()
    const faked = Date.now()
    await using group = await ensemble()
    const session = await group.peer(1).session()
    await session.create('/a')
    await group.advance(10_000)

    expect(await session.children('/')).toEqual(['a', 'zookeeper'])
    expect(Date.now()).toBe(faked)
  })

  test('no global is replaced', async () => {
    const names = ['setTimeout', 'setImmediate', 'queueMicrotask', 'Date', 'performance'] as const
    const before = names.map((name) => globalThis[name])
    await using group = await ensemble()
    await group.advance(1_000)

    expect(names.map((name) => globalThis[name])).toEqual(before)
  })
})

describe('the clock of an ensemble', () => {
  test('sleep() lets exactly this time pass, and now() shows it', async () => {
    await using group = await ensemble()
    const { clock } = group
    const beganMs = clock.now()
    await clock.sleep(90_000)

    expect(clock.now()).toBe(beganMs + 90_000)
  })

  test('sleep() rejects with the reason of its signal, at once', async () => {
    await using group = await ensemble()
    const reason = new Error('enough')
    const controller = new AbortController()
    const beganMs = group.nowMs
    const slept = group.clock.sleep(1_000, controller.signal)
    controller.abort(reason)

    await expect(slept).rejects.toBe(reason)
    await expect(group.clock.sleep(1_000, controller.signal)).rejects.toBe(reason)
    expect(group.nowMs).toBe(beganMs)
  })

  test('sleep() rejects when the ensemble is closed', async () => {
    const group = await ensemble()
    const slept = group.clock.sleep(1_000)
    await group.close()

    await expect(slept).rejects.toMatchObject({ code: 'PEER_CLOSED' })
  })
})
