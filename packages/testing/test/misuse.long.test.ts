import type { CoordinationError } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { nextTestWarning } from './next-warning.ts'

/** Returns the message of the error that a call throws or rejects with, and checks its code. */
async function messageOf(code: string, call: () => unknown): Promise<string> {
  try {
    await call()
  } catch (error) {
    expect((error as CoordinationError).code).toBe(code)
    return (error as CoordinationError).message
  }
  throw new Error('it was accepted')
}

describe('invalid options', () => {
  test.each([
    [{ peers: 0 }, 'peers'],
    [{ peers: 10 }, 'peers'],
    [{ seed: -1 }, 'seed'],
    [{ seed: 1.5 }, 'seed'],
    [{ timing: { silentPeerMs: 1 } }, 'timing.silentPeerMs'],
    [{ limits: { maxDataBytes: 0 } }, 'limits.maxDataBytes'],
    [{ peer: 3 }, 'did you mean peers?'],
  ])('%j: refused, with the name of the option', async (options, name) => {
    expect(await messageOf('BAD_OPTION', () => ensemble(options as object))).toContain(name)
  })
})

describe('invalid calls', () => {
  test('an unknown peer: the error lists the ids', async () => {
    await using group = await ensemble()
    for (const call of [
      () => group.peer(4),
      () => group.crash(4),
      () => group.restart(0),
      () => group.pause(4),
      () => group.partition([1], [4]),
    ]) {
      expect(await messageOf('BAD_ARGUMENT', call)).toMatch(
        /no peer [04]; this ensemble has 1, 2, 3/,
      )
    }
  })

  test('a peer in the wrong state: the error says its state and what to do', async () => {
    await using group = await ensemble()
    expect(await messageOf('BAD_ARGUMENT', () => group.restart(1))).toContain(
      'peer 1 is running; crash(1) or close() it first',
    )
    expect(await messageOf('BAD_ARGUMENT', () => group.resume(1))).toContain('is not paused')
    group.pause(1)
    expect(await messageOf('BAD_ARGUMENT', () => group.pause(1))).toContain('is paused already')
    group.crash(1)
    for (const call of [() => group.crash(1), () => group.pause(1), () => group.resume(1)]) {
      expect(await messageOf('BAD_ARGUMENT', call)).toContain('restart(1) starts it')
    }
    const restarting = group.restart(1)
    expect(await messageOf('BAD_ARGUMENT', () => group.restart(1))).toContain('is running')
    await restarting
    await group.peer(1).ready()
  })

  test('advance() with an invalid time', async () => {
    await using group = await ensemble()
    for (const ms of [-1, NaN, Infinity, '5' as never]) {
      expect(await messageOf('BAD_ARGUMENT', () => group.advance(ms))).toContain(
        'time does not go back',
      )
    }
  })

  test('a peer in two groups, and a session of another ensemble', async () => {
    await using group = await ensemble()
    await using other = await ensemble()
    const strange = await other.peer(1).session()

    expect(await messageOf('BAD_ARGUMENT', () => group.partition([1, 2], [2]))).toContain(
      'peer 2 is in two groups',
    )
    expect(await messageOf('BAD_ARGUMENT', () => group.expireSession(strange))).toContain(
      'not from this ensemble',
    )
  })

  test('expireSession() without a leader', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    group.crash(2)
    group.crash(3)

    expect(await messageOf('TIMEOUT', () => group.expireSession(session))).toContain('no leader')
  })
})

describe('a closed ensemble', () => {
  test('refuses all calls', async () => {
    const group = await ensemble()
    const session = await group.peer(1).session()
    await group.close()
    await group.close()

    for (const call of [
      () => group.advance(1),
      () => group.until(() => true),
      () => group.partition([1]),
      () => group.heal(),
      () => group.crash(1),
      () => group.restart(1),
      () => group.pause(1),
      () => group.resume(1),
      () => group.expireSession(session),
    ]) {
      expect(await messageOf('PEER_CLOSED', call)).toContain('the test ensemble is closed')
    }
    expect(await messageOf('PEER_CLOSED', () => group.peer(1).session())).toContain('closed')
    expect(await messageOf('SESSION_CLOSED', () => session.get('/'))).toContain('closed')
  })

  test('ends watches, and rejects open calls and advance()', async () => {
    const group = await ensemble()
    const session = await group.peer(1).session()
    const change = session.watch('/').next()
    const call = session.create('/a')
    const asleep = group.advance(1_000)
    const closed = group.close()

    expect(await change).toEqual({ done: true, value: undefined })
    await expect(call).rejects.toMatchObject({ code: 'PEER_CLOSED', outcome: 'not-applied' })
    await expect(asleep).rejects.toMatchObject({ code: 'PEER_CLOSED' })
    await closed
    expect(session.state).toBe('closed')
  })

  test('can be closed while peers are paused, crashed, cut off or closing', async () => {
    const group = await ensemble({ peers: 5 })
    group.pause(1)
    group.crash(2)
    group.partition([3])
    const closing = group.peer(4).close()
    await group.close()
    await closing
    expect(await group.peer(1).closed).toBeUndefined()
  })

  test('can be closed while a closing peer waits for the callback of a lock', async () => {
    const group = await ensemble({ peers: 3 })
    const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
    await new Promise((onHeld) => void app.lock('a', () => new Promise(onHeld)))
    const closing = group.peer(1).close()
    await group.advance(10)
    await group.close()
    await closing
    expect(await group.peer(1).closed).toBeUndefined()
  })
})

test('an app that keeps the real clock gets a warning that names group.clock', async () => {
  await using group = await ensemble({ peers: 1 })
  const warned = nextTestWarning()
  await (await join(group.peer(1), '/shop')).close()

  expect(String(await warned)).toContain('pass { clock: group.clock }')
})
