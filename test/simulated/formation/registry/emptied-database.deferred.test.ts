/** U16: an upload lands just after the table was emptied, which leaves objects without a head. The warden fails a run at any overlap. */
import { describe, expect, test } from 'vitest'
import { create, has } from '../recovery/steps.ts'
import type { Deployment } from './deployment.ts'
import { onDatabase, waitOf } from './steps.ts'

function keepOnlyLastRun(deployment: Deployment): void {
  const runs = [...deployment.bucket.dump()].filter(([key]) => key.includes('/log-'))
  expect(runs).not.toEqual([])
  deployment.goBack(new Map(runs.slice(-1)))
}

describe('objects without a head', () => {
  test.each(['member', 'former member'])(
    'keep a stale %s out while the leader uploads a slow snapshot',
    async (role) => {
      const deployment = await onDatabase(3)
      const { world, service, bucket, pods } = deployment
      const stale = pods[2]!
      if (role === 'former member') {
        service.crash(stale)
        await service.add()
        await deployment.settle()
        await service.start(stale)
      }
      deployment.cutOff([stale])
      await world.advance(20_000)
      const session = await pods[0]!.replica.peer.session()
      await session.create('/invoice')
      await session.saved()
      bucket.delayMsOf = (_, key) => (key.includes('/snapshot-') ? 40_000 : 0)
      keepOnlyLastRun(deployment)
      await world.advance(38_000)
      expect(bucket.head).toBeNull()
      deployment.calmDown()
      await deployment.settle()

      expect(deployment.pods.filter((pod) => !has(pod, '/invoice'))).toEqual([])
    },
  )

  test.each([1, 2])(
    'let the survivor of a pair continue once they are deleted, with %i running',
    async (count) => {
      const deployment = await onDatabase(2)
      const { world, service, pods } = deployment
      await create(pods[0]!, '/invoice')
      await world.advance(2_000)
      service.lose(pods[0]!)
      keepOnlyLastRun(deployment)
      await service.addMany(count - 1)
      await world.advance(90_000)
      expect(waitOf(pods[1]!)).toContain('empty the table')
      deployment.goBack(new Map())
      await deployment.settle()

      expect(deployment.pods.map((pod) => has(pod, '/invoice'))).toEqual(Array(count).fill(true))
    },
  )
})
