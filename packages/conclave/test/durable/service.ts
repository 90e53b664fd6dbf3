/** Three replicas in virtual time, with a bucket that a test can take down. */
import { messageOf } from '@conclave/core/internal'
import { join, type App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { onTestFinished } from 'vitest'

export const unsaved = { code: 'TIMEOUT', outcome: 'unknown' }

export async function service() {
  const group = await ensemble({ discovery: true, backup: true })
  const apps: App[] = []
  onTestFinished(async () => {
    await Promise.allSettled(apps.map((app) => app.close()))
    await group.close()
  })
  const errors: string[] = []
  const bucket = { isDown: false, swapCount: 0 }
  const swap = group.bucket.swap.bind(group.bucket)
  group.bucket.swap = (...args) => {
    bucket.swapCount += 1
    return bucket.isDown ? Promise.reject(new Error('out of order')) : swap(...args)
  }
  /** Joins through a follower, whichever replicas there are. */
  const start = async (): Promise<App> => {
    const open = () => group.peers.find(({ role }) => role === 'follower')!.session()
    const onError = (error: unknown): void => void errors.push(messageOf(error))
    const app = await join(open, '/shop', { clock: group.clock, onError })
    apps.push(app)
    return app
  }
  const uploaded = () => group.until(() => group.leader?.status().backup?.ageMs === 0)
  /** Kills all replicas, and restores the bucket on new disks. */
  const loseAll = async (): Promise<void> => {
    for (const { id } of group.peers) group.crash(id)
    bucket.isDown = false
    await group.replaceAll()
  }
  const app = await start()
  await app.counter('warm').add()
  await uploaded()
  return { group, app, errors, bucket, start, uploaded, loseAll }
}

/** Resolves with the result or the error. */
export function ending(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch((error: unknown) => error)
}
