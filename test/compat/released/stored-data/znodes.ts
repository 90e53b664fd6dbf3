/** Plain znodes of every kind, and the comparison of whole trees. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import type { Session } from 'conclave'
import { dayMs, sample } from './sample.ts'

const readOnly = [{ permissions: 'r', scheme: 'world', id: 'anyone' }] as const

export const znodeSamples = {
  znodes: sample({
    since: 'preview',
    async write({ session }) {
      await session.create('/a', 'text')
      await session.set('/a', new Uint8Array([0, 255]))
      await session.create('/a/b/c', 'deep', { parents: true, mode: 'container' })
      await session.create('/a/n-', 'first', { sequential: true, mode: { ttlMs: dayMs } })
      await session.setAcl('/a/b', readOnly)
      await session.setQuota('/a', { soft: { bytes: 1_000 } })
      await session.create('/many')
      await Promise.all(Array.from({ length: 300 }, (_, at) => session.create(`/many/${at}`, 'x')))
      await session.delete('/many/7')
      return { children: await session.children('/a'), quota: await session.getQuota('/a') }
    },
    async check({ session }, { children, quota }) {
      assert.deepEqual([...(await session.get('/a')).data], [0, 255])
      assert.deepEqual(await session.children('/a'), children)
      assert.deepEqual(await session.getQuota('/a'), quota)
      assert.equal((await session.children('/many')).length, 299)
      await assert.rejects(session.set('/a/b', 'changed'), { code: 'NO_AUTH' })
      const next = await session.create('/a/n-', '', { sequential: true })
      assert.equal(next.path, '/a/n-0000000002')
    },
  }),
}

/**
 * Returns a line for each persistent znode that has data. The others can vanish by themselves: ephemerals, empty
 * containers, and the ensemble's own.
 */
export async function treeOf(session: Session, path = '/'): Promise<string[]> {
  const names = (await session.children(path)).filter((name) => path + name !== '/zookeeper')
  const below = names.toSorted().map(async (name) => {
    const child = `${path === '/' ? '' : path}/${name}`
    const found = await session.find(child)
    if (found === undefined || found.stat.ephemeralOwner !== undefined) return []
    const { data, stat } = found
    const digest = createHash('sha256').update(data).digest('base64url')
    const line = `${child} ${digest} ${stat.version} ${stat.czxid} ${stat.mzxid}`
    const rest = stat.numChildren > 0 ? await treeOf(session, child) : []
    return data.length > 0 ? [line, ...rest] : rest
  })
  return (await Promise.all(below)).flat()
}
