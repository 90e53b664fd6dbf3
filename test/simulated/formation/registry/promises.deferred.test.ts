/** The rows of the table of failures in docs/production/deploying.md that random runs do not draw. */
import { expect, test } from 'vitest'
import { promises } from './promises.ts'
import { deployed, ownersIn } from './steps.ts'

test.each([
  { count: 2, voters: 1, outage: 'refuses' },
  { count: 4, voters: 3, outage: 'hangs' },
] as const)(
  'an observer takes over from $voters isolated voters, for which the shared storage $outage',
  async ({ count, voters, outage }) => {
    const deployment = await deployed(count, { voters })
    await promises['all voters are cut off from both the shared storage and an observer'](
      deployment,
      outage,
    )
    deployment.calmDown()
    await deployment.settle()

    expect(ownersIn(deployment)).toHaveLength(2)
  },
)

test.each(
  [2, 3].flatMap((count) =>
    (['leader', 'follower'] as const).flatMap((lost) =>
      (['storage', 'replica'] as const).map((returning) => ({ count, lost, returning })),
    ),
  ),
)(
  '$count replicas without the shared storage and their $lost pause, and lose nothing; the $returning returns first',
  async ({ count, lost, returning }) => {
    const deployment = await deployed(count)
    const victim = deployment.pods[lost === 'leader' ? 0 : 1]
    await promises['the shared storage is down, and a replica is lost'](
      deployment,
      victim,
      returning,
    )
    deployment.calmDown()
    await deployment.settle()

    expect(ownersIn(deployment)).toHaveLength(1)
  },
)
