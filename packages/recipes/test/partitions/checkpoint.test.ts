import type { PartitionOwner } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

const path = '/shop/partitions/s%checkpoints/0'

async function started() {
  const group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const owners: PartitionOwner<number>[] = []
  const begin = () =>
    app.partitions('s', { count: 1 }, (owner) => {
      owners.push(owner)
      return serve(owner)
    })
  const work = begin()
  await group.until(() => owners.length === 1)
  const dispose = () => group[Symbol.asyncDispose]()
  return { group, app, errors, owners, begin, work, [Symbol.asyncDispose]: dispose }
}

describe('the checkpoint of a partition', () => {
  test('reaches the next owner, and a former owner cannot change it', async () => {
    await using test = await started()
    const { group, owners, begin, work } = test
    expect(owners[0]!.checkpoint).toBeUndefined()
    await owners[0]!.commit({ offset: '7' })
    await work.stop()
    begin()
    await group.until(() => owners.length === 2)

    expect(owners[1]!.checkpoint).toEqual({ offset: '7' })
    await expect(owners[0]!.commit({ offset: '8' })).rejects.toMatchObject({
      code: 'BAD_VERSION',
      outcome: 'not-applied',
    })
  })

  test('is written once for commits that wait together', async () => {
    await using test = await started()
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => test.owners[0]!.commit(at)))

    const { data, stat } = await (await test.app.session()).get(path)
    expect([new TextDecoder().decode(data), stat.version]).toEqual(['999', 1])
  })

  test('is refused if it is undefined, or if it is too large', async () => {
    await using test = await started()
    const { commit } = test.owners[0]!

    await expect(commit(undefined)).rejects.toThrow('pass a value, or null')
    await expect(commit('ä'.repeat(32_768))).rejects.toThrow('65538 bytes, and the limit is 65536')
  })

  test('that is no JSON is reported, and the function does not begin', async () => {
    await using test = await started()
    await test.work.stop()
    await (await test.app.session()).create(path, 'seven', { parents: true })
    test.begin()
    await test.group.until(() => test.errors.length > 0)

    expect(String(test.errors[0])).toContain(`the checkpoint at ${path} is "seven"`)
    expect(test.owners).toHaveLength(1)
  })
})
