/** A job whose record an operator deletes. */
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

test.each([
  ['skip', 50_000],
  ['once', 3 * 3_600_000],
] as const)(
  'with missed: %s, a job that is still scheduled does not repeat its last time',
  async (missed, afterMs) => {
    await using group = await ensemble({ peers: 1, startsAt: new Date('2030-01-01T02:59:50Z') })
    const days: number[] = []
    const apps = await Promise.all(
      [1, 2].map(() => join(group.peer(1), '/shop', { clock: group.clock })),
    )
    for (const app of apps) {
      app.schedule('report', '0 3 * * *', ({ plannedAt }) => days.push(plannedAt.getUTCDate()), {
        missed,
      })
    }
    await group.advance(10_000 + afterMs)
    await (await apps[0]!.session()).delete('/shop/jobs/report', { recursive: true })
    await group.advance(86_400_000)

    expect(days).toEqual([1, 2])
  },
)
