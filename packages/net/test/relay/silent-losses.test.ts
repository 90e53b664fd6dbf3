/** Messages that no relay has ever seen can be lost too. */
import { expect, test } from 'vitest'
import { MemoryStream } from '../../src/memory/memory-stream.ts'
import { clientSilentPings, pingMs } from '../../src/relay/limits.ts'
import { RelayClient } from '../../src/relay/relay-client.ts'
import { Relay } from '../../src/relay/relay.ts'
import type { RelayNetwork } from '../../src/stream.ts'
import { FakeClock } from '../fake-clock.ts'

function start(network: RelayNetwork | null = null) {
  const clock = new FakeClock()
  const relay = new Relay({ clock, network: () => network })
  async function pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 100) {
      clock.advance(100)
      await new Promise(setImmediate)
    }
  }
  async function connect() {
    const app = { gaps: [] as string[], isCutOff: false }
    const options = { schedule: queueMicrotask, isSilent: () => app.isCutOff }
    const dial = (): Promise<MemoryStream> => {
      if (app.isCutOff) return Promise.reject(new Error('no route'))
      const [near, far] = MemoryStream.pair(options)
      relay.serve(far)
      return Promise.resolve(near)
    }
    const client = new RelayClient(
      { clock, dial },
      {
        onOpened: () => client.listen('news', 1, () => undefined),
        onClosed: () => undefined,
        onRefused: () => false,
        onMessage: () => undefined,
        onGap: (reason) => app.gaps.push(reason),
      },
    )
    client.open()
    await pass(500)
    return Object.assign(app, { client })
  }
  return { pass, connect }
}

test('an app that is cut off at its first message causes a gap', async () => {
  const { pass, connect } = start()
  const [listener, publisher] = [await connect(), await connect()]

  publisher.isCutOff = true
  void publisher.client.publish('news', Uint8Array.of(1))
  await pass((clientSilentPings + 2) * pingMs)

  expect(listener.gaps).toEqual(['disconnected'])
})

test('an app that has only listened causes no gap when it closes', async () => {
  const { pass, connect } = start()
  const [listener, other] = [await connect(), await connect()]

  await other.client.close()
  await pass((clientSilentPings + 2) * pingMs)

  expect(listener.gaps).toEqual([])
})

test.each([
  ['unreachable', ['disconnected']],
  ['vacant', []],
] as const)('a new member that is %s until it is removed causes %j', async (failure, gaps) => {
  let peers: number[] = []
  const { pass, connect } = start({
    roster: () => ({ id: 1, peers }),
    dialRelay: () => Promise.resolve(failure),
  })
  const listener = await connect()

  peers = [2]
  await pass(1_500)
  peers = []
  await pass(5_000)

  expect(listener.gaps).toEqual(gaps)
})
