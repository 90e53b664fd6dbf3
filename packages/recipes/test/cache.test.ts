import type { Cache, CacheChange } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from './members-of.ts'

const textOf = (data?: Uint8Array): string => new TextDecoder().decode(data)
const lineOf = ({ type, path, data }: CacheChange): string => `${type} ${path}=${textOf(data)}`

function contentOf({ znodes }: Cache): string[] {
  return [...znodes].map(([path, { data }]) => `${path}=${textOf(data)}`).sort()
}

describe('a cache', () => {
  test('follows a transaction that changes a znode several times', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    const cache = await app.cache('/r')
    const txn = session.txn().create('/r').create('/r/a', '1').set('/r/a', '2')
    await txn.create('/r/b').delete('/r/b').commit()
    await group.advance(10)

    expect(contentOf(cache)).toEqual(['/r/a=2', '/r='])
  })

  test('tells a loop what has changed while there was no session', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    const other = await group.peer(2).session()
    await other.txn().create('/r').create('/r/a', '1').create('/r/b').create('/r/c').commit()
    const cache = await app.cache('/r')
    const lines: string[] = []
    const looping = (async () => {
      for await (const change of cache.changes()) lines.push(lineOf(change))
    })()
    await group.until(() => lines.length === 4)
    group.partition([1])
    await other.txn().set('/r/a', '2').delete('/r/b').create('/r/d').commit()
    await group.advance(15_000)
    expect([cache.isLive, cache.znodes.size]).toEqual([false, 4])
    group.heal()
    await group.until(() => cache.isLive && cache.znodes.has('/r/d'))
    await cache.close()
    await looping

    expect(lines.slice(4).sort()).toEqual(['changed /r/a=2', 'created /r/d=', 'deleted /r/b='])
    expect(cache.isLive).toBe(false)
  })

  test('gives a slow loop only the latest state, even after a gap', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    await session.create('/r')
    const cache = await app.cache('/r', { depth: 'children' })
    const changes = cache.changes()
    await changes.next()
    await session.create('/r/gone')
    await session.delete('/r/gone')
    const txn = session.txn().create('/r/a').create('/r/a/deep')
    for (let number = 1; number <= 1_100; number += 1) txn.set('/r/a', String(number))
    await txn.commit()
    await group.advance(10)
    await cache.close()

    const lines: string[] = []
    for await (const change of changes) lines.push(lineOf(change))
    expect(lines).toEqual(['created /r/a=1100'])
  })

  test('rejects if it may not read, and leaves no work behind', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const acl = [{ permissions: 'w', scheme: 'world', id: 'anyone' }]
    await (await app.session()).create('/secret', '', { acl })

    await expect(app.cache('/secret')).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(app.cache('routes')).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
    await group.advance(10)
    expect(app.health().works).toEqual([])
  })
})
