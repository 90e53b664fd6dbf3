import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { gzipRun } from '../../src/archive/run-gzip.ts'

test.each([0, 1, 1_023, 1_024, 32_768, 32_769])('zlib reads a run of %i bytes', (length) => {
  const bytes = Buffer.from(Array.from({ length }, (_, at) => (at * at) % 251))
  const file = gzipRun(bytes)

  expect(gunzipSync(file)).toEqual(bytes)
  expect(file.length < length).toBe(length >= 1_024)
})
