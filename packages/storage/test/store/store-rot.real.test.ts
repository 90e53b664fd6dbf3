/**
 * Changes single bytes in a closed store; `npm run suite -- crash-states` changes every one. The store must have
 * exactly its old content, or report that it is corrupt.
 */
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CoordinationError } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import type { RecoveredState } from '@conclave/core/internal'
import type { MapReplica } from '../suite/replica.ts'
import { liveABit, openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Returns the parts of a recovered store that must not change. */
function sumOf({ replica, history, pageEnds, ...rest }: RecoveredState<MapReplica>) {
  const { acceptedEpoch, currentEpoch, configuration, logStart, damaged } = rest
  const last = history.at(-1)?.last ?? replica.end.last
  return { acceptedEpoch, currentEpoch, configuration, logStart, damaged, pageEnds, last }
}

test('a changed byte in any file of a store never gives it another content', async () => {
  const dir = temporaryDirectory()
  const limits = { segmentBytes: 500 }
  const { replica } = await liveABit(dir, { limits })
  const good = await openTestStore(dir, { limits })
  const expected = sumOf(good.store.recovered)
  await good.store.close()
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  const files = names.filter((name) => statSync(join(dir, name)).isFile())
  const outcomes = { right: 0, damaged: 0, refused: 0 }

  for (const [index, name] of files.entries()) {
    const bytes = readFileSync(join(dir, name))
    for (let at = index % 5; at < bytes.length; at += 307) {
      const copy = join(temporaryDirectory(), 'copy')
      cpSync(dir, copy, { recursive: true })
      bytes[at] = (bytes[at] as number) ^ (1 << (at % 8))
      writeFileSync(join(copy, name), bytes)
      bytes[at] = (bytes[at] as number) ^ (1 << (at % 8))
      const opened = await openTestStore(copy, { limits }).catch((error: unknown) => error)
      if (opened instanceof CoordinationError) {
        expect(name, opened.message).toBe('conclave.json')
        outcomes.refused += 1
        continue
      }
      const { store } = opened as Awaited<ReturnType<typeof openTestStore>>
      if (store.recovered.damaged !== null) outcomes.damaged += 1
      else {
        expect(sumOf(store.recovered), `${name}, byte ${at}`).toStrictEqual(expected)
        const { end, summary } = store.recovered.replica
        if (end.last === replica.end.last) expect(summary).toStrictEqual(replica.summary)
        outcomes.right += 1
      }
      await store.close()
    }
  }

  expect(outcomes.right).toBeGreaterThan(0)
  expect(outcomes.damaged).toBeGreaterThan(0)
})
