import type { CoordinationError } from 'conclave'
import { Group, type MemberChange } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'

const path = '/billing/members'

describe('Group', () => {
  test('lists its members with their details, the oldest first', async () => {
    await using group = await ensemble()
    const [first, second] = [await group.peer(1).session(), await group.peer(2).session()]
    const older = await new Group(first, path).join({ name: 'a', version: '1.4.0' })
    await new Group(second, path).join({ address: 'http://b', weight: 2, data: { zone: 7 } })
    const members = await new Group(first, path).members({ read: 'linearizable' })

    expect(members).toMatchObject([
      { id: older.id, name: 'a', version: '1.4.0', weight: 1 },
      { address: 'http://b', weight: 2, data: { zone: 7 } },
    ])
    await older.update({ name: 'c' })
    expect(await new Group(first, path).members()).toMatchObject([{ name: 'c' }, {}])
  })

  test('has no members before the first one joins, and ignores znodes that are none', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    expect(await new Group(session, path).members()).toEqual([])
    await session.create(`${path}/notes`, '{}', { parents: true })
    await session.create(`${path}/foreign`, 'no JSON', { mode: 'ephemeral' })

    expect(await new Group(session, path).members()).toEqual([])
  })

  test('reports who joins, changes and leaves, also by an expired session', async () => {
    await using group = await ensemble()
    const [watching, a, b] = await Promise.all(group.peers.map((peer) => peer.session()))
    const seen: string[] = []
    const note = async (changes: AsyncIterable<MemberChange>): Promise<void> => {
      for await (const { type, member } of changes) seen.push(`${member.name ?? ''} ${type}`)
    }
    const stop = new AbortController()
    await new Group(a!, path).join({ name: 'a' })
    const noted = note(new Group(watching!, path).changes({ signal: stop.signal }))
    await group.until(() => seen.length === 1)
    const second = await new Group(b!, path).join({ name: 'b' })
    await group.until(() => seen.length === 2)
    await second.update({ name: 'b', weight: 0 })
    await group.until(() => seen.length === 3)
    await group.expireSession(a!)
    await group.until(() => seen.length === 4)
    await second.leave()
    await second.leave()
    await group.until(() => seen.length === 5)
    stop.abort()
    await noted

    expect(seen).toEqual(['a joined', 'b joined', 'b changed', 'a left', 'b left'])
  })

  test('the loop over changes rejects when its session expires', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const next = new Group(session, path).changes().next()
    const code = next.then(undefined, (error: unknown) => (error as CoordinationError).code)
    await group.expireSession(session)

    expect(await code).toBe('SESSION_EXPIRED')
  })

  test('refuses details that the others could not read', async () => {
    await using group = await ensemble({ peers: 1 })
    const members = new Group(await group.peer(1).session(), path)

    await expect(members.join({ weight: -1 })).rejects.toThrow(
      'option weight is -1: expected a number',
    )
    await expect(members.join({ data: new Set() })).rejects.toThrow('the class Set')
    await expect(members.join({ adress: 'x' } as object)).rejects.toThrow('did you mean address?')
  })
})

describe('Discovery', () => {
  test('picks by weight in turn, and leaves out a failed member for a while', async () => {
    await using group = await ensemble()
    const members = new Group(await group.peer(1).session(), path, { clock: group.clock })
    await members.join({ address: 'a' })
    await members.join({ address: 'b', weight: 2 })
    await members.join({ name: 'without an address' })
    using found = await members.discover({ restMs: 1_000 })
    const pick = (count: number): (string | undefined)[] =>
      Array.from({ length: count }, () => found.pick()?.address)

    expect(pick(6)).toEqual(['b', 'a', 'b', 'b', 'a', 'b'])
    found.failed(found.members[1]!)
    expect(pick(3)).toEqual(['a', 'a', 'a'])
    found.failed(found.members[0]!)
    expect(pick(1)).not.toEqual([undefined])
    await group.advance(1_000)
    expect(pick(6).sort()).toEqual(['a', 'a', 'b', 'b', 'b', 'b'])
  })

  test('picks at random by weight, follows the group, and returns nothing if it is empty', async () => {
    await using group = await ensemble({ peers: 1 })
    let fraction = 0
    const entropy = { fraction: () => fraction, id: () => `id${String((fraction += 0.25))}` }
    const members = new Group(await group.peer(1).session(), path, { entropy })
    using found = await members.discover({ order: 'random' })
    expect(found.pick()).toBeUndefined()
    const a = await members.join({ address: 'a' })
    await members.join({ address: 'b', weight: 3 })
    await group.until(() => found.members.length === 2)
    const picked = [0, 0.24, 0.26, 0.99].map((one) => {
      fraction = one
      return found.pick()?.address
    })

    expect(picked).toEqual(['a', 'a', 'b', 'b'])
    await a.leave()
    await group.until(() => found.members.length === 1)
  })
})
