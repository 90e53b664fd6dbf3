/** Calls that wait for a peer or a server say why. platform/wait-reports.test.ts has the times. */
import { connect, open, share, type OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationError } from '@conclave/core'
import { machineClock } from '@conclave/runtime'
import { whyNotReady } from '../src/peer/monitoring/ready-waits.ts'
import { explainedTimeout, waitReasonsOf } from '../src/peer/monitoring/wait-reasons.ts'
import { waitWarnings } from './wait-warnings.ts'
import { ensembleOptions, freePorts, openPeer } from './workspace.ts'

const patience = { timeout: 60_000, interval: 10 }

/** Shortens the time until the first report, and between later ones, for the rest of the test. */
function hurry(): void {
  const after = machineClock.after.bind(machineClock)
  const spy = vi
    .spyOn(machineClock, 'after')
    .mockImplementation((ms, callback) => after(ms === 5_000 || ms === 1_000 ? 20 : ms, callback))
  onTestFinished(() => spy.mockRestore())
}

/** Starts a call that waits until the test ends. */
function begin(call: (signal: AbortSignal) => Promise<unknown>): void {
  const over = new AbortController()
  const settled = call(over.signal).catch(() => undefined)
  onTestFinished(async () => {
    over.abort()
    await settled
  })
}

/** Returns a handler, and a function that waits until it has received a matching message. */
function handler(): { onWait: (message: string) => void; told: (part: RegExp) => Promise<void> } {
  const messages: string[] = []
  return {
    onWait: (message) => void messages.push(message),
    told: (part) => vi.waitFor(() => expect(messages.join('\n')).toMatch(part), patience),
  }
}

/** Returns the options of the first of three peers. The others are never started. */
async function lonely(changes: Partial<OpenOptions> = {}): Promise<OpenOptions> {
  return (await ensembleOptions(3, changes))[0]!
}

describe.each(['worker', 'inline'] as const)('a peer without a quorum (%s)', (thread) => {
  test('says why its calls wait, to the handler of the call or else to its own', async () => {
    const [ofPeer, ofJoin] = [handler(), handler()]
    const options = await lonely({ thread, onWait: ofPeer.onWait })
    const peer = await openPeer(options)
    hurry()
    begin((signal) => peer.ready({ signal }))
    begin((signal) => join(peer, '/shop', { signal, onWait: ofJoin.onWait }))

    await ofPeer.told(/^ready\(\) of peer 1 has waited \d+ s: .*voters 2, 3 do not answer/s)
    await ofJoin.told(/^session\(\) of peer 1 has waited \d+ s: .*voters 2, 3 do not answer/s)
  })
})

test('without a handler, the process gets a warning', async () => {
  const [port] = await freePorts(1)
  const servers = `zk://127.0.0.1:${String(port)}`
  const warnings = waitWarnings(servers)
  hurry()
  begin((signal) => join(servers, '/shop', { signal }))

  await vi.waitFor(() => expect(warnings.join()).toMatch(/has waited.*ECONNREFUSED/s), patience)
})

test('a shared peer says why it serves no session, until it is closed', async () => {
  const [here, elsewhere] = [handler(), handler()]
  const options = await lonely({ thread: 'inline' })
  await using first = await share({ ...options, onWait: here.onWait })
  await using second = await share(options)
  hurry()
  begin((signal) => first.ready({ signal }))
  await here.told(/^ready\(\) of the shared peer 1 has waited.*voters 2, 3 do not answer/s)
  const opening = second.session({ onWait: elsewhere.onWait }).catch((error: unknown) => error)
  await elsewhere.told(/runs in another process.*conclave status --dir/)

  await second.close()
  expect(await opening).toMatchObject({ code: 'PEER_CLOSED' })
})

test.each([{ start: open }, { start: share }])(
  'a timeout of join() says why the peer of $start.name serves no session',
  async ({ start }) => {
    await using peer = await start(await lonely({ thread: 'inline' }))
    await vi.waitFor(
      () => expect(JSON.stringify(peer.status())).toContain('do not answer'),
      patience,
    )

    const joining = join(peer, '/shop', { timeoutMs: 100 })
    await expect(joining).rejects.toThrow(/no session in time: .*voters 2, 3 do not answer/)
    await expect(joining).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
  },
)

test('a timeout does not wait for the reasons of a peer that hangs', async () => {
  const timeout = new CoordinationError('TIMEOUT', 'no answer')
  const never = () => new Promise<never>(() => undefined)

  expect(await explainedTimeout(timeout, machineClock, never)).toBe(timeout)
})

test('open() says that it waits for its directory', async () => {
  const { onWait, told } = handler()
  const options = await lonely({ thread: 'inline' })
  await openPeer(options)
  hurry()
  begin((signal) => open({ ...options, signal, timeoutMs: Infinity, onWait }))

  await told(/^open .* has waited \d+ s: /)
})

test('an onWait that is no function is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const onWait = 'log' as never
  const calls = [
    open({ id: 1, dir: 'unused', ensemble: 'standalone', onWait }),
    connect('unix:unused', { onWait }),
    group.peer(1).ready({ onWait }),
    group.peer(1).session({ onWait }),
    join(group.peer(1), '/shop', { onWait }),
  ].map((call) => expect(call).rejects.toThrow('option onWait is "log": expected a function'))
  await Promise.all(calls)
})

describe('in virtual time', () => {
  test('an election that never ends is reported once, and only to a handler', async () => {
    const warnings = waitWarnings('peer 3')
    await using group = await ensemble({ peers: 3 })
    group.partition([3])
    await group.until(() => group.peer(3).role === 'looking')
    const messages: string[] = []
    const timeoutMs = 30_000
    const onWait = (message: string): void => void messages.push(message)
    const peer = group.peer(3)
    await Promise.allSettled([peer.ready({ timeoutMs, onWait }), peer.ready({ timeoutMs })])

    expect(messages).toEqual([expect.stringMatching(/^ready\(\) of peer 3 has waited 5 s: /)])
    expect(warnings).toEqual([])
  })

  test('a peer that catches up calls that normal, unless discovery fails', async () => {
    await using group = await ensemble({ peers: 3, seed: 1 })
    group.partition([3])
    await group.advance(10_000)
    group.heal()
    // `until` takes steps that are longer than the whole synchronization.
    while (group.peer(3).status().phase === 'election') await group.advance(1)
    const status = group.peer(3).status()
    const meaning = /^this replica is joining the others, which is normal/

    expect(waitReasonsOf(status)[0]?.text).toMatch(meaning)
    expect(whyNotReady(status)).toMatch(meaning)
    expect(whyNotReady(status)).toContain(status.reason)
    expect(whyNotReady({ ...status, discoveryFailure: 'no answer' })).not.toContain('normal')
  })

  test('a new leader calls its first two phases normal, but not the election before them', async () => {
    await using group = await ensemble({ peers: 3, seed: 1 })
    const { leader } = group.peer(1).status()
    const others = [1, 2, 3].filter((id) => id !== leader).map((id) => group.peer(id))
    const texts = new Map<string, string>()
    group.partition([leader!])
    while (!texts.has('leader in broadcast')) {
      // A phase can be shorter than a millisecond.
      await group.advance(texts.has('looking in election') ? 0.1 : 1)
      for (const status of others.map((peer) => peer.status()))
        texts.set(
          `${status.leader === status.id ? 'leader' : status.role} in ${status.phase}`,
          whyNotReady(status),
        )
    }

    expect(texts.get('looking in election')).toMatch(/^election/)
    expect(texts.get('leader in discovery')).toMatch(/^this replica is becoming the leader/)
    expect(texts.get('leader in synchronization')).toMatch(/^this replica is becoming the leader/)
    expect(texts.get('leader in broadcast')).toMatch(/^leads/)
  })

  test('an app whose source rejects again and again says so once', async () => {
    await using group = await ensemble({ peers: 1 })
    const messages: string[] = []
    let count = 0
    const app = await join(() => Promise.reject(new Error(`attempt ${String(++count)}`)), '/shop', {
      clock: group.clock,
      waitForSession: false,
      onWait: (message) => void messages.push(message),
    })
    await group.advance(4_900)
    expect(messages).toEqual([])
    await group.advance(40_000)
    await app.close()

    expect(messages).toEqual([
      expect.stringMatching(/^the app at \/shop has waited \d+ s for a session: attempt/),
    ])
  })

  test('reasons that differ by rounds, votes or the port of a connection are the same', async () => {
    await using group = await ensemble({ peers: 1 })
    const keysOf = (reason: string, refusal: string): readonly string[] =>
      waitReasonsOf({ ...group.peer(1).status(), ready: false, reason, refusals: [refusal] }).map(
        ({ key }) => key,
      )

    expect(keysOf('election: round 1, votes for peer 1 (started)', 'peer 2 ([::1]:401) x')).toEqual(
      keysOf('election: round 12, votes for peer 3 (no leader)', 'peer 2 ([::1]:52002) x'),
    )
    expect(keysOf('', 'peer 2 (a:1) x')).not.toEqual(keysOf('', 'peer 3 (a:1) x'))
  })
})
