import type { HeadReading, Zxid } from '@conclave/core/internal'
import { Archive, MemoryObjectStore } from '@conclave/storage'
import { expect, test, vi } from 'vitest'
import { chainIdOf, partKey, runKey, runsUpTo } from '../../src/archive/chain-objects.ts'

const idAt = (fromMs: number): string => chainIdOf(fromMs, 1, 7)
const part = (fromMs: number, number = 1, isLast = true): string =>
  partKey(idAt(fromMs), 10 as Zxid, number, isLast)
const run = (after: number, last: number): string => runKey(idAt(0), after as Zxid, last as Zxid, 0)

async function archiveOf(...keys: string[]): Promise<Archive> {
  const place = new MemoryObjectStore()
  for (const key of keys) await place.put(key, Uint8Array.of(1))
  return new Archive(place, () => 1)
}

test('a snapshot counts only with all its parts', async () => {
  const archive = await archiveOf(part(1, 1, false), part(2, 2), part(3, 1, false), part(3, 2))
  const chains = await Promise.all([1, 2, 3].map(async (ms) => (await archive.chain(idAt(ms)))!))

  expect(chains.map(({ snapshot }) => snapshot?.parts.length)).toEqual([undefined, undefined, 2])
})

test('finds the way through the overlapping runs of two leaders, and stops at a gap', async () => {
  const archive = await archiveOf(
    part(0),
    run(10, 20),
    run(20, 25),
    run(20, 30),
    run(30, 40),
    run(50, 60),
  )
  const chain = await archive.chain(idAt(0))

  expect(runsUpTo(chain!).map(({ key }) => key)).toEqual([run(10, 20), run(20, 30), run(30, 40)])
  expect(runsUpTo(chain!, 25).map(({ key }) => key)).toEqual([run(10, 20), run(20, 25)])
})

test('retention keeps what any later time needs, the current chain, and the objects of others', async () => {
  const kept = [
    part(2),
    part(3),
    part(4, 1, false),
    part(9),
    'chains/notes.txt',
    `chains/${idAt(1)}/notes.txt`,
  ]
  const archive = await archiveOf(part(1), ...kept)
  archive.readHead = async () => ({ head: { chain: { id: idAt(2) } } }) as HeadReading

  await archive.prune(5)

  expect((await archive.place.list('')).map(({ key }) => key)).toEqual(kept)
})

test('finding the chain of a time lists no other chain', async () => {
  const archive = await archiveOf(...Array.from({ length: 300 }, (_, ms) => part(ms)))
  const list = vi.spyOn(archive.place, 'list')

  const { value } = await archive.chains(({ fromMs }) => fromMs <= 200).next()

  expect(value).toMatchObject({ id: idAt(200) })
  expect(list.mock.calls).toEqual([[`chains/${idAt(200)}/`]])
})
