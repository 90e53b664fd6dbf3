/** Every public call ends by its `timeoutMs` wherever the network fails, and then holds no memory. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Session } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { populate, timedCalls, type Caller } from './timed-calls.ts'
import { WireSessions } from './wire-sessions.ts'

const timeoutMs = 200
/** Long enough to show a limit that starts again with each request. */
const roundTripMs = 10
/** Only calls that repeat one step take more. */
const maxRoundTrips = 12
const ignore = (): undefined => undefined

/** The exceptions of "How long a call can take" in docs/recipes/endings.md, with the time that they add. */
const exceptions: readonly (readonly [RegExp, number])[] = [
  [/^(free|taken): .*(lock|acquire|run|semaphore|campaign)[^.]*$|barrier/i, 1_000],
  [/of a list|tryLockAll|once(?!Record)[^.]*$/, timeoutMs],
  [/^map\.(keys|entries|clear)|listPlans|overview|scan|setQuota/, maxRoundTrips * roundTripMs],
]

function limitMs(name: string): number {
  return exceptions.reduce((ms, [names, moreMs]) => ms + (names.test(name) ? moreMs : 0), timeoutMs)
}

async function callerOf(
  group: TestEnsemble,
  open: () => Promise<Session>,
  name?: string,
): Promise<Caller> {
  const options = { clock: group.clock }
  // Virtual time passes only while something waits for the ensemble.
  group.advance(100_000).catch(ignore)
  await populate(await join(group.peer(1), '/shop', { ...options, onError: ignore }), name)
  const app = await join(open, '/shop', { ...options, onError: ignore })
  const session = await app.session()
  await group.advance(5)
  return { app, session, options }
}

/** Cuts the network after this many round trips of the call. Returns its duration; `undefined` if it needs no more. */
async function durationMs(name: string, roundTrips: number): Promise<number | undefined> {
  await using group = await ensemble({ peers: 1, seed: 1 })
  const wires = new WireSessions(group, 'port')
  const link = wires.clocksOf(1)
  const call = await timedCalls[name]!(await callerOf(group, () => wires.connect(1, 10_000), name))
  link.latencyMs = roundTripMs / 2
  const beganMs = group.nowMs
  wires.onRequest = () => {
    if (group.nowMs - beganMs >= roundTrips * roundTripMs) link.network.pause()
  }
  const settled = call({ timeoutMs }).catch((error: unknown) => {
    expect(error).toMatchObject({ code: expect.not.stringMatching(/^BAD_[AO]/) as unknown })
  })
  await Promise.race([settled, group.advance(2 * limitMs(name)).catch(ignore)])
  return link.network.isPaused ? group.nowMs - beganMs : undefined
}

test.each(Object.keys(timedCalls))('%s ends in time, wherever the network fails', async (name) => {
  for (let roundTrips = 0; roundTrips < maxRoundTrips; roundTrips += 1) {
    const ms = await durationMs(name, roundTrips)
    if (ms === undefined) return
    expect(ms, `after ${roundTrips} round trips`).toBeLessThan(limitMs(name) + roundTripMs / 2)
  }
})

/** Prepares all calls, starts the outage, and repeats each. Returns those whose repetitions stay in memory. */
async function leakingCalls(
  group: TestEnsemble,
  caller: Caller,
  fail: () => Promise<void>,
): Promise<string[]> {
  const calls = []
  for (const [name, prepare] of Object.entries(timedCalls)) {
    const traces: WeakRef<object>[] = []
    if (name !== 'session.close') calls.push({ name, call: await prepare(caller), traces })
  }
  await fail()
  // Whatever a call leaves waiting keeps the call's async context alive.
  const context = new AsyncLocalStorage<object>()
  const repeatCount = 6
  for (let count = 0; count < repeatCount; count += 1) {
    const made = calls.map(({ call, traces }) => {
      const store = {}
      traces.push(new WeakRef(store))
      return context.run(store, () => call({ timeoutMs: 20 }).then(ignore, ignore))
    })
    await Promise.all(made)
  }
  // A silent session ends in this time, and virtual time forgets its cancelled timers.
  await group.advance(16_000)
  setFlagsFromString('--expose-gc')
  ;(runInNewContext('gc') as () => void)()
  context.disable()
  // The first calls may have started work that later ones share.
  const leaks = calls.filter(
    ({ traces }) => traces.filter((one) => one.deref()).length > repeatCount / 2,
  )
  return leaks.map(({ name }) => name)
}

test.each([
  ['while its network is silent', 0],
  ['without a session', 16_000],
])('a client keeps no call that has timed out %s', async (_, afterMs) => {
  await using group = await ensemble({ peers: 1, seed: 1 })
  const wires = new WireSessions(group, 'port')
  const caller = await callerOf(group, () => wires.connect(1, 10_000))
  const fail = (): Promise<void> => {
    wires.clocksOf(1).network.pause()
    return group.advance(afterMs)
  }

  expect(await leakingCalls(group, caller, fail)).toEqual([])
  expect(caller.app.health().state).toBe('opening')
})

test('a replica without a quorum keeps no call that has timed out', async () => {
  await using group = await ensemble({ seed: 1 })
  const caller = await callerOf(group, () => group.peer(3).session())
  const fail = async (): Promise<void> => {
    group.partition([3])
    // Later reads of the session wait behind this write.
    caller.session.create('/unanswered').catch(ignore)
    await group.until(() => caller.session.state === 'suspended')
  }

  expect(await leakingCalls(group, caller, fail)).toEqual([])
  expect(caller.app.health().state).toBe('suspended')
})
