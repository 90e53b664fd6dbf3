import { expect, onTestFinished, test } from 'vitest'
import { silentAnnouncement } from '@conclave/core/internal'
import { Prober } from '../../src/tcp/probe.ts'
import { FakeClock } from '../fake-clock.ts'
import { TcpHarness } from './tcp-harness.ts'

const directoryId = 'ab'.repeat(16)
const own = silentAnnouncement(directoryId)

test.each([
  { secrets: ['old', 'new'], reported: [] },
  { secrets: ['old', 'older'], reported: ['WRONG_SECRET'] },
])('a peer with the secret "new" reports $reported for a probe with $secrets', async (given) => {
  const [harness, clock] = [new TcpHarness(), new FakeClock()]
  onTestFinished(() => harness.close())
  const codes: string[] = []
  const ignore = (): void => undefined
  const identity = { id: 1, ensembleId: 7, configuration: null, directoryId }
  const { port } = await harness.open(
    { identity, secret: 'new', clock, announce: () => own },
    {
      onLinkUp: ignore,
      onLinkDown: ignore,
      onMessages: ignore,
      onRefused: ({ code }) => codes.push(code),
    },
  )

  const secret = given.secrets.map((text) => Buffer.from(text))
  await new Prober({ secret }).probe({ host: '127.0.0.1', port }, own)
  clock.advance(2_000)
  await new Promise(setImmediate)

  expect(codes).toEqual(given.reported)
})
