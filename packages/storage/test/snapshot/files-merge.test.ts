/** Compares what `FilesReader` and LevelDB read from the same files, after any changes, compactions and cut logs. */
import { readdirSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { makeZxid } from '@conclave/core/internal'
import fc from 'fast-check'
import { Level } from 'level'
import { expect, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { FilesReader } from '../../src/snapshot/files-reader.ts'
import { formatChange, recordChange, summaryChange } from '../../src/snapshot/keyspace.ts'
import { putChange } from '../../src/snapshot/level-installer.ts'
import { LevelReader } from '../../src/snapshot/level-reader.ts'
import { session, znode } from '../suite/replica.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { recordsInFiles, recordsOf } from './written-snapshot.ts'

/** A znode gets data of a length, or is deleted. */
interface Change {
  readonly path: string
  readonly bytes: number | null
}

/** Few paths, so that keys are often written again. Long ones share most of their bytes. */
const anyPath = fc
  .tuple(fc.constantFrom('/a', '/a/b', '/ä', `/${'long'.repeat(90)}`), fc.nat(60))
  .map(([parent, index]) => `${parent}/${index}`)

/** LevelDB's blocks have 4 KiB. */
const anyBytes = fc.oneof(
  { weight: 20, arbitrary: fc.nat(300) },
  { weight: 4, arbitrary: fc.constantFrom(0, 4_096, 40_000, 300_000) },
)

const anyChanges: fc.Arbitrary<Change[]> = fc.array(
  fc.record({ path: anyPath, bytes: fc.option(anyBytes, { freq: 3 }) }),
  { maxLength: 80, size: 'max' },
)

const anyStep = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ type: fc.constant('write' as const), changes: anyChanges }),
  },
  // LevelDB then turns its log into a table.
  { weight: 2, arbitrary: fc.record({ type: fc.constant('open' as const) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('compact' as const) }) },
  // As if power had failed.
  { weight: 1, arbitrary: fc.record({ type: fc.constant('cut' as const), bytes: fc.nat(3_000) }) },
)

type Step = typeof anyStep extends fc.Arbitrary<infer S> ? S : never

/** If LevelDB is closed soon after these, it has two logs: it was about to turn the first one into a table. */
const anyBusyEnd: fc.Arbitrary<Step[]> = fc.tuple(anyChanges, anyChanges).map(([first, second]) => [
  { type: 'write', changes: [...first, { path: '/large', bytes: 5_000_000 }] },
  { type: 'write', changes: second },
])

const anySteps = fc
  .tuple(
    fc.array(anyStep, { minLength: 1, maxLength: 10, size: 'max' }),
    fc.option(anyBusyEnd, { nil: [] }),
  )
  .map(([steps, end]) => [...steps, ...end])

/** Creates a database and closes it after these steps. */
async function createdBy(steps: readonly Step[]): Promise<string> {
  const directory = join(temporaryDirectory(), 'database')
  let database = await Database.open(directory, true)
  const batch = database.batch()
  putChange(batch, formatChange())
  await batch.write(false)
  await database.close()
  // Nothing cuts off the format: it is in a table from now on.
  database = await Database.open(directory, false)
  for (const [index, step] of steps.entries()) {
    if (step.type === 'write') {
      await write(database, step.changes, index)
      continue
    }
    await database.close()
    if (step.type === 'compact') await compact(directory)
    if (step.type === 'cut') cutLog(directory, step.bytes)
    database = await Database.open(directory, false)
  }
  await database.close()
  return directory
}

async function write(database: Database, changes: readonly Change[], index: number): Promise<void> {
  const batch = database.batch()
  for (const { path, bytes } of changes) {
    const data = bytes === null ? null : new Uint8Array(bytes).fill(index)
    putChange(
      batch,
      recordChange(
        data === null ? { type: 'znode-gone', path } : { type: 'znode', znode: znode(path, data) },
      ),
    )
  }
  putChange(batch, recordChange({ type: 'session', session: session(index) }))
  const end = { last: makeZxid(1, index + 1), crc: index }
  const counts = { digest: '', znodeCount: 0, sessionCount: 0 }
  putChange(batch, summaryChange({ end, ...counts, configuration: null }))
  await batch.write(false)
}

/** `level` on Node.js has this, but its types are also those for browsers. */
interface Compactable {
  compactRange(start: string, end: string): Promise<void>
}

async function compact(directory: string): Promise<void> {
  const level = new Level(directory, { compression: false }) as Level & Compactable
  await level.compactRange('\0', '\u{10ffff}')
  await level.close()
}

function cutLog(directory: string, bytes: number): void {
  const logs = readdirSync(directory).filter((name) => name.endsWith('.log'))
  const log = join(directory, logs.sort().at(-1) as string)
  truncateSync(log, Math.max(0, statSync(log).size - bytes))
}

test('the merged files have exactly the entries that LevelDB returns', async () => {
  const property = fc.asyncProperty(anySteps, async (steps) => {
    const directory = await createdBy(steps)
    // Both reject if there is no summary yet.
    const fromFiles = await FilesReader.open(directory).catch(() => null)
    const found = fromFiles && (await recordsInFiles(fromFiles))
    const database = await Database.open(directory, false)
    const fromLevel = await LevelReader.open(database).catch(() => null)
    const expected = fromLevel && (await recordsOf(fromLevel))
    await database.close()
    expect(found).toBe(expected)
  })
  await fc.assert(property, { numRuns: 12 })
})
