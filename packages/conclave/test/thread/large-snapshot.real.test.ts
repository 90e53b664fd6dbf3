/** A snapshot that is large enough for a reader thread, which the peer starts from its own program. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

const megabyte = Buffer.alloc(1_000_000, 'a')
const valueCount = 20

async function bytesOf(backup: AsyncIterable<Uint8Array>): Promise<number> {
  let bytes = 0
  for await (const piece of backup) bytes += piece.length
  return bytes
}

test.each(['worker', 'inline'] as const)(
  'with thread: %s, a large snapshot is loaded and backed up by a thread of its own',
  async (thread) => {
    const problems: unknown[] = []
    const note = (message: unknown): void => {
      const { type } = message as { readonly type: string }
      if (type === 'reader-thread-missing') problems.push(message)
    }
    subscribe('conclave:store', note)
    onTestFinished(() => void unsubscribe('conclave:store', note))
    let started = 0
    const count = (): void => void (started += 1)
    process.on('worker', count)
    onTestFinished(() => void process.off('worker', count))
    const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone', thread } as const

    const first = await open(options)
    const session = await first.session()
    for (let index = 0; index < valueCount; index += 1) await session.create(`/${index}`, megabyte)
    await bytesOf(first.backup())
    await first.close()
    const before = started
    const second = await open(options)
    const again = await second.session()
    const bytes = await bytesOf(second.backup())

    // The log's and the reader's twice; or only the peer's own thread, which starts the others.
    expect(started - before).toBe(thread === 'inline' ? 3 : 1)
    expect(problems).toEqual([])
    expect(bytes).toBeGreaterThan(valueCount * megabyte.length)
    expect(megabyte.equals((await again.get(`/${valueCount - 1}`)).data)).toBe(true)
    await second.close()
  },
)

test('a large snapshot with corrupt tables is quarantined', async () => {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  const first = await open(options)
  const session = await first.session()
  for (let index = 0; index < valueCount; index += 1) await session.create(`/${index}`, megabyte)
  await bytesOf(first.backup())
  await first.close()
  // Now LevelDB moves the changes from its log into tables.
  await (await open(options)).close()
  const snapshot = join(options.dir, 'snapshot')
  // Corrupt every large table. A single one might be the output of a compaction that close() has interrupted, which is garbage.
  const corrupted = new Map<string, Buffer>()
  for (const path of readdirSync(snapshot, { recursive: true, encoding: 'utf8' })) {
    if (!path.endsWith('.ldb')) continue
    const bytes = readFileSync(join(snapshot, path))
    if (bytes.length < megabyte.length) continue
    bytes[1_000]! ^= 0xff
    writeFileSync(join(snapshot, path), bytes)
    corrupted.set(path, bytes)
  }

  const second = await open(options)
  const { data } = await (await second.session()).get(`/${valueCount - 1}`)
  await second.close()

  expect(megabyte.equals(data)).toBe(true)
  expect(corrupted.size).toBeGreaterThan(0)
  for (const [path, bytes] of corrupted) {
    expect(bytes.equals(readFileSync(join(options.dir, 'corrupt-snapshot', path))), path).toBe(true)
    // The new snapshot may use the same name.
    const former = join(snapshot, path)
    expect(existsSync(former) && bytes.equals(readFileSync(former)), path).toBe(false)
  }
})
