import { chown, mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Archive, FolderObjectStore, MemoryObjectStore, type ObjectStore } from '@conclave/storage'
import { describe, expect, onTestFinished, test } from 'vitest'
import { objectStoreContract } from '../suite/object-store-contract.ts'

const bytesOf = (text: string): Buffer => Buffer.from(text)

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

describe.each([
  ['a folder', async (): Promise<ObjectStore> => new FolderObjectStore(await newFolder())],
  ['memory', async (): Promise<ObjectStore> => new MemoryObjectStore()],
])('a place in %s', (_, open) => {
  test.each(Object.entries(objectStoreContract))('%s', async (_, check) => {
    await expect(check(await open())).resolves.toBeUndefined()
  })
})

test('a folder that is missing does not pass for an empty one, and is not created', async () => {
  const archive = new Archive(new FolderObjectStore(join(await newFolder(), 'unmounted')), () => 1)

  await expect(archive.probe()).rejects.toThrow('does not exist: create it, or mount its volume')
  await expect(archive.readHead()).rejects.toThrow('does not exist')
})

test('B5: a missing bucket gets no write, which could create it', async () => {
  const place = new MemoryObjectStore()
  place.list = () => Promise.reject(new Error('the bucket does not exist'))

  await expect(new Archive(place, () => 1).probe()).rejects.toThrow('does not exist')
  expect(place.objects.size).toBe(0)
})

test('an object store that ignores If-Match is refused', async () => {
  const place = new MemoryObjectStore()
  const swap = place.swap.bind(place)
  place.swap = (key, bytes) => swap(key, bytes, place.objects.get(key)?.version ?? null)

  await expect(new Archive(place, () => 1).probe()).rejects.toThrow('it ignores If-Match')
})

test.each([
  ['{"format":1,"serv', 'its head is corrupt'],
  ['{"format":1}', 'its head is corrupt'],
  ['{"format":2}', 'it has format 2'],
])('the head %s is refused', async (text, message) => {
  const place = new MemoryObjectStore()
  await place.put('head', bytesOf(text))

  await expect(new Archive(place, () => 1).readHead()).rejects.toThrow(message)
})

test('each replica probes with a key of its own, which retention deletes', async () => {
  const place = new MemoryObjectStore()
  for (const random of [1, 2]) await new Archive(place, () => random).probe()
  expect(place.objects.size).toBe(2)

  await new Archive(place, () => 3).prune(0)

  expect(place.objects.size).toBe(0)
})

test.runIf(process.geteuid?.() === 0)(
  "what root writes into a folder belongs to the service's user",
  async () => {
    const folder = await newFolder()
    const place = new FolderObjectStore(folder)
    await place.put('chains/a/1', bytesOf(''))
    await chown(join(folder, 'chains'), 1_234, 5_678)

    await place.swap('head', bytesOf(''), null)

    for (const path of ['head', 'head/1'])
      expect(await stat(join(folder, path))).toMatchObject({ uid: 1_234, gid: 5_678 })
  },
)
