/** The memory of a relay: who waits for it, and who gives way. */
import { expect, test } from 'vitest'
import { MemoryStream } from '../../src/memory/memory-stream.ts'
import { drainMs, maxRelayBytes, pingMs, relaySilentPings } from '../../src/relay/limits.ts'
import { RelayClient } from '../../src/relay/relay-client.ts'
import { Relay } from '../../src/relay/relay.ts'
import { FakeClock } from '../fake-clock.ts'

const mib = 1024 * 1024
const largest = new Uint8Array(16 * mib)

function start() {
  const clock = new FakeClock()
  const relay = new Relay({ clock, network: () => null })
  const peak = { bytes: 0 }
  /** Each step of a millisecond moves one window over each stream. */
  async function pass(ms: number, stepMs = 1): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      clock.advance(stepMs)
      peak.bytes = Math.max(peak.bytes, relay.budget.usedBytes)
      await Promise.resolve()
    }
  }
  /** `heard` gets the length of each message, and the gaps. */
  async function connect(key: string) {
    const app = { heard: [] as (number | string)[], isFrozen: false }
    const options = {
      schedule: (task: () => void) => void clock.after(1, task),
      isSilent: () => app.isFrozen,
    }
    const [near, far] = MemoryStream.pair(options)
    relay.serve(far)
    const streams = [near]
    const dial = (): Promise<MemoryStream> =>
      new Promise((resolve) => streams.splice(0).forEach(resolve))
    const client = new RelayClient(
      { clock, dial },
      {
        onOpened: () => client.listen(key, 1, () => undefined),
        onClosed: () => app.heard.push('closed'),
        onRefused: () => false,
        onMessage: (_key, _bytes, from, to) => app.heard.push(to - from),
        onGap: (reason) => app.heard.push(reason),
      },
    )
    client.open()
    await pass(10)
    const thaw = (): void => {
      app.isFrozen = false
      for (const end of [near, far]) end.resume()
    }
    return Object.assign(app, { client, thaw, cut: () => far.cut() })
  }
  return { relay, peak, pass, connect }
}

test('the largest message costs none behind it, and counts once for all its listeners', async () => {
  const { relay, peak, pass, connect } = start()
  const { client } = await connect('none')
  const listeners = [await connect('doc'), await connect('doc'), await connect('doc')]
  const messages = [largest, ...Array.from({ length: 200 }, () => new Uint8Array(1_024))]
  for (const message of messages) void client.publish('doc', message)
  await pass(200)

  for (const { heard } of listeners) expect(heard).toEqual(messages.map(({ length }) => length))
  expect(peak.bytes).toBeLessThan(18 * mib)
  expect(relay.budget.usedBytes).toBe(0)
})

test('large messages of many apps take turns, keep their order, and delay no small one of another app', async () => {
  const { peak, pass, connect } = start()
  const [listener, other] = [await connect('doc'), await connect('none')]
  const publishers = await Promise.all([1, 2, 3, 4].map(() => connect('none')))
  for (const { client } of publishers) {
    void client.publish('doc', largest)
    void client.publish('doc', Uint8Array.of(1))
  }
  await pass(5)
  void other.client.publish('doc', Uint8Array.of(1, 2))
  await pass(5)
  expect(listener.heard).toEqual([2])
  await pass(300)

  expect(listener.heard).toEqual([2, ...publishers.flatMap(() => [largest.length, 1])])
  expect(peak.bytes).toBeLessThanOrEqual(maxRelayBytes)
})

test('frozen listeners with different messages give way, the oldest first, and cost a running one nothing', async () => {
  const { peak, pass, connect } = start()
  const [running, { client }] = [await connect('doc'), await connect('none')]
  const keys = ['a', 'b', 'c']
  const frozen = await Promise.all(keys.map(connect))
  for (const one of frozen) one.isFrozen = true
  for (const [at, key] of [...keys, 'doc'].entries()) {
    void client.publish(key, largest)
    // From the third on, a message waits for the frozen ones first.
    await pass(at < 2 ? 100 : drainMs + 100)
  }
  for (const one of frozen) one.thaw()
  await pass(80)

  expect(peak.bytes).toBeLessThanOrEqual(maxRelayBytes)
  expect(frozen.map(({ heard }) => heard.includes('closed'))).toEqual([true, true, false])
  expect(frozen[2]?.heard).toContain(largest.length)
  expect(running.heard.filter((one) => one !== 'disconnected')).toEqual([largest.length])
})

test('a gap stands where the skipped messages stood, and later ones follow it', async () => {
  const { pass, connect } = start()
  const [slow, { client }] = [await connect('doc'), await connect('none')]
  slow.isFrozen = true
  for (let count = 0; count < 4; count += 1) void client.publish('doc', largest.subarray(10 * mib))
  await pass(100)
  void client.publish('doc', Uint8Array.of(1))
  await pass(10)
  slow.thaw()
  await pass(100)

  expect(slow.heard).toEqual([6 * mib, 'overflow', 1])
})

test('a listener that stays frozen after an overflow holds no second backlog', async () => {
  const { relay, pass, connect } = start()
  const [frozen, { client }] = [await connect('doc'), await connect('none')]
  frozen.isFrozen = true
  for (let count = 0; count < 120; count += 1) void client.publish('doc', new Uint8Array(mib / 4))
  await pass(100)

  expect(relay.budget.usedBytes).toBeLessThan(3 * mib)
})

test('an app that freezes within a large message keeps others waiting only briefly', async () => {
  const { pass, connect } = start()
  const [listener, frozen, next] = [await connect('doc'), await connect('a'), await connect('b')]
  void frozen.client.publish('doc', largest)
  await pass(5)
  frozen.isFrozen = true
  void next.client.publish('doc', largest)
  await pass((relaySilentPings + 1) * pingMs, 100)

  expect([listener.heard, next.heard]).toEqual([['disconnected', 16 * mib], ['disconnected']])
})

test('a first message that is lost while it waits for room causes a gap', async () => {
  const { pass, connect } = start()
  const [listener, first, second] = [await connect('doc'), await connect('a'), await connect('b')]
  for (const { client } of [first, second]) void client.publish('doc', largest)
  await pass(5)
  second.cut()
  await pass(100)

  expect(listener.heard).toEqual(['disconnected', largest.length])
})
