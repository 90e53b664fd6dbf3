/**
 * How does a blocked application affect the ensemble? Three services write, and the event loop of one is
 * blocked for five seconds, asleep or spinning. Measured with peers in threads of their own, then inline.
 */
import type { Bench, Figures } from './harness.ts'
import { statusesOf, startServices, write, type Services } from './services.ts'

const stallMs = 5_000
/** The blocked time, and one second before and after it. */
const writeSeconds = stallMs / 1_000 + 2
const ways = ['asleep', 'spinning'] as const
const victims = ['leader', 'one follower', 'the other follower'] as const

async function measure(thread: 'worker' | 'inline'): Promise<readonly Figures[]> {
  const services = await startServices({ thread })
  try {
    const results: Figures[] = []
    for (const victim of victims) {
      for (const how of ways) results.push(await stall(services, thread, victim, how))
    }
    return results
  } finally {
    await services.end()
  }
}

async function stall(
  services: Services,
  thread: string,
  victim: (typeof victims)[number],
  how: (typeof ways)[number],
): Promise<Figures> {
  const before = await statusesOf(services)
  const leader = before.findIndex(({ role }) => role === 'leader')
  const followers = before.flatMap(({ role }, index) => (role === 'leader' ? [] : [index]))
  const blocked = { leader, 'one follower': followers[0], 'the other follower': followers[1] }[
    victim
  ]
  if (blocked === undefined || blocked < 0)
    throw new Error('the ensemble must have one leader and two followers')
  const results = await write(services, writeSeconds, blocked, { type: 'block', how, ms: stallMs })
  const after = await statusesOf(services)
  const others = results.filter((_, index) => index !== blocked)
  return {
    name: `${victim} blocked, ${how}`,
    conditions: `${thread}: 5 s, 3 × 8 callers write`,
    figures: {
      elections: Math.max(...after.map(({ epoch }) => epoch)) - (before[0]?.epoch ?? 0),
      'lost writes': results.reduce((sum, { lost }) => sum + lost, 0),
      'ms longest write elsewhere': Math.max(...others.map(({ longestMs }) => longestMs)),
      'write/s elsewhere': others.reduce((sum, { writes }) => sum + writes, 0) / writeSeconds,
    },
  }
}

export const stallsBench: Bench = {
  name: 'stalls',
  about: 'the application of one of three services blocks its loop for 5 s',
  async run() {
    return [...(await measure('worker')), ...(await measure('inline'))]
  },
}
