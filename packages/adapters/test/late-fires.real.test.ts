/** A task of node-cron whose time falls into an outage of the shared storage. NestJS uses the same claims. */
import { join, type Session } from 'conclave'
import { runCoordinator } from '@conclave/adapters/node-cron'
import { expect, test } from 'vitest'
import { fireHostOf } from '../src/cron/fire-host.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

const at = (second: number): string => `report:2026-12-19T03:00:0${second}.000Z`

/** Returns a function that ends the outage. */
function announceOutage(session: Session): () => void {
  const value = { cause: 'cannot use the database', isOutage: true, stopsReads: false }
  Object.defineProperty(session, 'storageTrouble', { value, configurable: true })
  return () => void Reflect.deleteProperty(session, 'storageTrouble')
}

async function sessions(): Promise<readonly [Session, Session]> {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  return [await peer.session(), await peer.session()]
}

test('of the times in an outage, the first one runs afterwards', async () => {
  const [session] = await sessions()
  const coordinator = runCoordinator(session, { timeoutMs: 300 })
  const end = announceOutage(session)
  const answers = [coordinator.shouldRun(at(1), 1), coordinator.shouldRun(at(2), 1)]
  expect(await answers[1]).toBe(false)
  expect(await coordinator.shouldRun(at(3), 1)).toBe(false)
  end()

  expect(await answers[0]).toBe(true)
})

test("of the times before an app's first session, the first one runs afterwards", async () => {
  const [session] = await sessions()
  const opened = Promise.withResolvers<Session>()
  await using app = await join(() => opened.promise, '/shop', { waitForSession: false })
  const coordinator = runCoordinator(app, { timeoutMs: 300 })
  const answers = [coordinator.shouldRun(at(1), 1), coordinator.shouldRun(at(2), 1)]
  expect(await answers[1]).toBe(false)
  opened.resolve(session)

  expect(await answers[0]).toBe(true)
  await coordinator.onComplete?.(at(1))
})

test('a late process does not repeat a time whose claim has expired', async () => {
  const [early, late] = await sessions()
  const end = announceOutage(late)
  const ofLate = runCoordinator(late, { timeoutMs: 300 })
  const lateAnswer = ofLate.shouldRun(at(1), 1)
  const coordinator = runCoordinator(early)
  expect(await coordinator.shouldRun(at(1), 1)).toBe(true)
  await coordinator.onComplete?.(at(1))
  await early.delete(`/fires/${at(1)}`)
  await expect.poll(() => early.children('/fires-running/report').catch(() => [])).toEqual([])
  // This answer comes once the first time is late.
  expect(await ofLate.shouldRun(at(2), 1)).toBe(false)
  end()

  expect(await lateAnswer).toBe(false)
})

test('a session that has ended in an outage keeps no fire waiting', async () => {
  const [session] = await sessions()
  announceOutage(session)
  const host = fireHostOf(session)
  expect(host.waitsForStorage()).toBe(true)
  await session.close()

  expect(host.waitsForStorage()).toBe(false)
})
