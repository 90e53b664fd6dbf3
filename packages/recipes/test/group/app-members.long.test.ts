/** The members of an app, and what follows them or a value, across sessions and until the app closes. */
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

async function appOn(group: TestEnsemble, id: number, address?: string) {
  const options = { id: `app-${String(id)}`, clock: group.clock, member: { address } }
  return join(group.peer(id), '/billing', options)
}

test('memberChanges continues after an expiry, and ends when the app closes', async () => {
  await using group = await ensemble()
  const sessions: Awaited<ReturnType<ReturnType<typeof group.peer>['session']>>[] = []
  const app = await join(
    async () => {
      const session = await group.peer(1).session()
      sessions.push(session)
      return session
    },
    '/billing',
    { id: 'app-1', clock: group.clock },
  )
  const seen: string[] = []
  const noted = (async () => {
    for await (const { type, member } of app.memberChanges()) {
      seen.push(`${member.name ?? ''} ${type}`)
    }
  })()
  await group.until(() => seen.length === 1)

  await group.expireSession(sessions[0]!)
  const other = await appOn(group, 2)
  await group.until(() => seen.includes('app-2 joined'))
  await app.close()
  await noted

  expect(seen.filter((line) => line === 'app-2 joined')).toHaveLength(1)
  await other.close()
})

test('discover picks members that have an address', async () => {
  await using group = await ensemble()
  const [one, two] = [await appOn(group, 1), await appOn(group, 2, 'http://two')]
  const found = await one.discover()
  await group.until(() => found.members.length === 1)

  expect(found.pick()?.address).toBe('http://two')
  found.close()
  await Promise.all([one.close(), two.close()])
})

test('the changes of a value end when the app closes', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOn(group, 1)
  const rate = await app.value('rate', { initial: 10, parse: Number })
  const seen: number[] = []
  const noted = (async () => {
    for await (const value of rate.changes()) seen.push(value)
  })()
  await group.until(() => seen.length === 1)

  await app.close()
  await noted

  expect(seen).toEqual([10])
})

test('discover right after join has the process itself', async () => {
  await using group = await ensemble({ peers: 1 })
  const member = { address: 'http://shop-1' }
  await using app = await join(group.peer(1), '/shop', { clock: group.clock, member })
  using discovery = await app.discover()

  expect(discovery.pick()).toMatchObject(member)
})
