/** A failed write of `conclave/keyv` leaves no old value behind. Times are virtual. */
import { KeyvConclave } from 'conclave/keyv'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test, vi } from 'vitest'

function appAt(group: TestEnsemble, id: number, onError: () => void = vi.fn()): Promise<App> {
  return join(group.peer(id), '/shop', { clock: group.clock, onError })
}

describe.each([false, true])('with direct: %s', (direct) => {
  test.each<[string, (store: KeyvConclave) => Promise<unknown>]>([
    ['set', (store) => store.set('ada', 'guest')],
    ['setMany', (store) => store.setMany([{ key: 'ada', value: 'guest' }])],
    ['delete', (store) => store.delete('ada')],
    ['clear', (store) => store.clear()],
  ])('a %s that times out leaves a miss in all processes', async (_, write) => {
    await using group = await ensemble()
    const { id } = group.peers.find(({ role }) => role === 'follower')!
    const store = new KeyvConclave(await appAt(group, id), 'cache', { direct, timeoutMs: 500 })
    const other = new KeyvConclave(await appAt(group, (id % 3) + 1), 'cache', { direct })
    await store.set('ada', 'admin')
    expect(await other.get('ada')).toBe('admin')
    group.partition([id])
    await group.advance(3_000)
    await expect(write(store)).rejects.toMatchObject({ code: 'TIMEOUT' })
    await group.advance(20_000)
    group.heal()

    expect(await store.get('ada').catch(() => undefined)).toBeUndefined()
    await group.advance(15_000)
    expect([await store.get('ada'), await other.get('ada')]).toEqual([undefined, undefined])
  })

  test('a bad ttl leaves a miss, and a bad key is only refused', async () => {
    await using group = await ensemble({ peers: 1 })
    const onError = vi.fn()
    const store = new KeyvConclave(await appAt(group, 1, onError), 'cache', { direct })
    await store.set('ada', 'admin')
    await expect(store.set('ada', 'guest', 'soon' as never)).rejects.toThrow('ttlMs')
    await expect(store.set('k'.repeat(100_000), 1)).rejects.toThrow('use its hash')

    expect([await store.get('ada'), onError.mock.calls]).toEqual([undefined, []])
  })
})
