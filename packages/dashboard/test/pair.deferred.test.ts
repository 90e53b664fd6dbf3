/** What the dashboard and the metrics say about two replicas with a bucket. */
import { dashboard } from '@conclave/dashboard'
import { register } from '@conclave/adapters/metrics'
import type { Peer } from 'conclave'
import { ensemble } from '@conclave/testing'
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'

async function pageOf(peer: Peer): Promise<string> {
  const page = await (
    await dashboard(peer, { authorize: () => true }).fetch(new Request('http://here/?part=main'))
  ).text()
  const tone = /<h1 class="(\w+)"/.exec(page)?.[1] ?? ''
  return `${tone}: ${page.replace(/<[^>]*>/g, ' ').replace(/\s+/g, ' ')}`
}

async function failingOf(peer: Peer): Promise<string | undefined> {
  const registry = new Registry()
  register(peer, registry)
  return /^conclave_casting_vote_failing\S* (\d)/m.exec(await registry.metrics())?.[1]
}

test('a pair is healthy while it can get its casting vote', async () => {
  await using group = await ensemble({ peers: 2, bucket: true })
  const peer = group.peer(1)
  expect(await pageOf(peer)).toMatch(/^good: .* 2 of 2 voters, .* one may fail without an outage/)
  expect(await failingOf(peer)).toBe('0')

  const fail = (): Promise<never> => Promise.reject(new Error('out of order'))
  Object.assign(group.bucket, { swap: fail, getVersioned: fail })
  await group.until(() => peer.status().pair?.failure)
  expect(await pageOf(peer)).toMatch(/^bad: .* Writes wait for the shared storage.* out of order/)
  expect(await failingOf(peer)).toBe('1')

  group.crash(2)
  await group.until(() => !peer.status().ready)
  expect(await pageOf(peer)).toContain('until it is back, or this replica gets the casting vote')
})

test('three replicas say that writes wait while their storage is down, and not that they might stop', async () => {
  await using group = await ensemble({ peers: 3, bucket: true })
  const peer = group.peer(1)
  const fail = (): Promise<never> => Promise.reject(new Error('out of order'))
  Object.assign(group.bucket, { swap: fail, getVersioned: fail })
  await group.until(() => peer.status().failoverFailure)

  const page = await pageOf(peer)
  expect(page).toMatch(/^bad: .* Writes wait for the shared storage.* cannot use/)
  expect(page).not.toContain('if a replica fails')
})

test('a voter that has lost its vote for its silence is named, with the remedy', async () => {
  await using group = await ensemble({ peers: 2, bucket: true })
  const peer = group.peer(1)
  group.crash(2)
  await group.until(
    () =>
      peer.status().ready && peer.status().silentVoters.length === 0 && peer.status().missingVoters,
  )

  expect(await pageOf(peer)).toMatch(
    /^warning: .* 1 of 2 voters: peer 2 does not answer, .* no other may fail.* Start peer 2 again/,
  )
  expect(await failingOf(peer)).toBeUndefined()
})
