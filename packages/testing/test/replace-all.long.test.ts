import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

async function write(group: TestEnsemble, path: string): Promise<number> {
  return (await (await group.leader!.session()).create(path)).stat.czxid
}

async function namesIn(group: TestEnsemble): Promise<string[]> {
  return (await (await group.leader!.session()).children('/'))
    .filter((one) => one !== 'zookeeper')
    .sort()
}

test('with a backup, new replicas have all data of closed ones, and higher tokens', async () => {
  await using group = await ensemble({ discovery: true, backup: true })
  const before = await write(group, '/kept')

  expect(await group.replaceAll()).toHaveLength(3)
  expect(await write(group, '/later')).toBeGreaterThan(before)
  expect(await namesIn(group)).toEqual(['kept', 'later'])
})

test('a crash of all replicas loses only what was not uploaded', async () => {
  await using group = await ensemble({ discovery: true, backup: true })
  await write(group, '/uploaded')
  await group.until(() => group.leader?.status().backup?.ageMs === 0)
  await write(group, '/lost')
  for (const { id } of group.peers) group.crash(id)
  await group.replaceAll()

  expect(await namesIn(group)).toEqual(['uploaded'])
})

test('without a backup, new replicas begin empty', async () => {
  await using group = await ensemble({ discovery: true })
  await write(group, '/lost')
  await group.replaceAll()

  expect(await namesIn(group)).toEqual([])
})

test('a backup needs discovery', async () => {
  await expect(ensemble({ backup: true })).rejects.toThrow('discovery: true')
})
