/** The log keeper saves the segments that a peer removes, and only those. */
import { appendFile, mkdtemp, rm, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { until } from '../../support/processes/waiting.ts'
import { LogKeeper } from './log-keeper.ts'

test('a removed segment is saved with all its bytes', async () => {
  const log = await mkdtemp(join(tmpdir(), 'conclave-log-keeper-'))
  const kept: string[] = []
  const keeper = new LogKeeper(log, (name, bytes) => kept.push(`${name}: ${bytes.toString()}`))
  const segment = join(log, '1.log')
  await writeFile(segment, 'one')
  await writeFile(join(log, '2.log'), 'stays')
  keeper.start()
  try {
    await until('both segments are held', () => keeper.held === 2)
    await appendFile(segment, ', two')
    await unlink(segment)
    // A new segment with the same name.
    await writeFile(segment, 'three')
    await until(
      'the removed segment is saved, and the new one held',
      () => keeper.held === 2 && kept.length > 0,
    )
  } finally {
    keeper.stop()
    await rm(log, { recursive: true })
  }
  expect(kept).toEqual(['1.log: one, two'])
})

test('a missing log directory is no error', () => {
  const keeper = new LogKeeper(join(tmpdir(), 'conclave-no-log'), () => undefined)
  keeper.start()
  keeper.stop()
  expect(keeper.held).toBe(0)
})
