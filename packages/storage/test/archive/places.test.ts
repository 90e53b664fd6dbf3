import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Archive, FolderPlace, MemoryPlace, type Place } from '@conclave/storage'
import { describe, expect, onTestFinished, test } from 'vitest'

const bytesOf = (text: string): Buffer => Buffer.from(text)

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

describe.each([
  ['a folder', async (): Promise<Place> => new FolderPlace(await newFolder())],
  ['memory', async (): Promise<Place> => new MemoryPlace()],
])('a place in %s', (_, open) => {
  test('keeps, lists and deletes objects', async () => {
    const place = await open()
    await place.put('chains/a/1', bytesOf('one'))
    await place.put('chains/b/2', bytesOf('two!'))
    await place.put('probe', bytesOf(''))
    await place.delete('chains/a/1')

    expect(await place.list('chains/')).toEqual([{ key: 'chains/b/2', bytes: 4 }])
    expect([await place.get('chains/a/1'), await place.get('chains/b/2')]).toEqual([
      null,
      bytesOf('two!'),
    ])
  })

  test('lets exactly one of several writers replace a version', async () => {
    const place = await open()
    let version: string | null = null
    for (let round = 0; round < 35; round += 1) {
      const results: (string | null)[] = await Promise.all(
        ['a', 'b', 'c'].map((one) => place.swap('head', bytesOf(one), version)),
      )
      const winners = results.filter((one) => one !== null)
      expect(winners).toHaveLength(1)
      version = winners[0]!
      expect(await place.getVersioned('head')).toEqual({
        version,
        bytes: bytesOf('abc'[results.indexOf(version)]!),
      })
    }

    expect(await place.swap('head', bytesOf('late'), null)).toBeNull()
  })
})

test('a folder that is missing does not pass for an empty one, and is not created', async () => {
  const archive = new Archive(new FolderPlace(join(await newFolder(), 'unmounted')), () => 1)

  await expect(archive.probe()).rejects.toThrow('does not exist: create it, or mount its volume')
  await expect(archive.readHead()).rejects.toThrow('does not exist')
})

test('B5: a missing bucket gets no write, which could create it', async () => {
  const place = new MemoryPlace()
  place.list = () => Promise.reject(new Error('the bucket does not exist'))

  await expect(new Archive(place, () => 1).probe()).rejects.toThrow('does not exist')
  expect(place.objects.size).toBe(0)
})

test('a place that ignores If-Match is refused', async () => {
  const place = new MemoryPlace()
  const swap = place.swap.bind(place)
  place.swap = (key, bytes) => swap(key, bytes, place.objects.get(key)?.version ?? null)

  await expect(new Archive(place, () => 1).probe()).rejects.toThrow('it ignores If-Match')
})

test.each([
  ['{"format":1,"serv', 'its head is corrupt'],
  ['{"format":1}', 'its head is corrupt'],
  ['{"format":2}', 'it has format 2'],
])('the head %s is refused', async (text, message) => {
  const place = new MemoryPlace()
  await place.put('head', bytesOf(text))

  await expect(new Archive(place, () => 1).readHead()).rejects.toThrow(message)
})
