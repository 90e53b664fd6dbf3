/** An app of the last release writes a map while one of this version loads its keys. */
import { join, type MapOptions, type SharedMap } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

test.each([{}, { direct: true }])(
  'an old process takes a reserved key for absent, and no load overwrites its writes (%o)',
  async (kind) => {
    const program = await releasedProgram('test/compat/released/recipes-entry.ts')
    const released = (await import(program.href)) as { readonly join: typeof join }
    await using group = await ensemble({ peers: 1 })
    const mapOf = async (joinWith: typeof join): Promise<SharedMap> =>
      (await joinWith(group.peer(1), '/shop', { clock: group.clock })).map('m', kind as MapOptions)
    const [old, map] = [await mapOf(released.join), await mapOf(join)]
    const keys = ['set', 'deleted', 'cleared/1', 'untouched']
    const gate = Promise.withResolvers<string>()
    let loadCount = 0
    const calls = keys.map((key) => map.getOrSet(key, () => ((loadCount += 1), gate.promise)))
    await group.until(() => loadCount === keys.length)

    expect([await old.get('set'), await old.keys()]).toEqual([undefined, []])
    await old.set('set', 'later')
    expect(await old.delete('deleted')).toBe(false)
    await old.clear({ prefix: 'cleared/' })
    gate.resolve('loaded')
    await Promise.all(calls)

    const values = await Promise.all(keys.map((key) => old.get(key)))
    expect(values).toEqual(['later', undefined, undefined, 'loaded'])
  },
)
