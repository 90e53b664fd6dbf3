/** The rows of the table of failures in docs/production/deploying.md that random runs do not draw, and cases that they rarely reach. */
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

test('a worker behind a firewall lets a new replica go first, although its route needs a proof that comes late', async () => {
  const deployment = await deployed(3)
  const { world, bucket, service, pods } = deployment
  bucket.originOf = (pod) => (pods.includes(pod) ? 'bucket' : 'proxy')
  const { counter } = bucket.head!
  await world.until('a renewal', () => bucket.head!.counter > counter, 11_000)
  await promises['all replicas shut down gracefully, as in scaling to zero'](
    deployment,
    true,
    35_000,
  )

  expect(service.reopenings.map(({ pod }) => pod.port)).toEqual([service.pods.at(-1)!.port])
})

test.each([1, 2, 3])(
  'after the key of %i replicas is revoked, one with another route waits until they have stopped, and loses nothing',
  async (count) => {
    const deployment = await deployed(count)
    const { bucket, pods } = deployment
    bucket.originOf = (pod) => (pods.includes(pod) ? 'bucket' : 'proxy')
    await promises['a rollout, blue/green, scaling, an eviction'](deployment, 'refuses')
    deployment.calmDown()
    await deployment.settle()

    expect(ownersIn(deployment)).toHaveLength(2)
  },
)
