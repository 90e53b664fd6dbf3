/** The random runs judge by what the manual promises, so they must quote it. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { promises, stated } from './promises.ts'

const page = readFileSync(
  new URL('../../../../docs/production/deploying.md', import.meta.url),
  'utf8',
)

const [, table = ''] = /^## What survives what$.*?^\|-.*?\n(.*?)\n\n/ms.exec(page) ?? []
/** The rows by their events. */
const rows = new Map(table.split('\n').map((row) => [row.split('|')[1]!.trim(), row]))

test('every row of the table in deploying.md has a check, and every check has a row', () => {
  expect(Object.keys(promises).sort()).toEqual([...rows.keys()].sort())
})

test.each<[keyof typeof promises, string]>([
  ['one of two replicas is killed', `up to ${stated.killedOfTwo} s longer`],
  ['one of two replicas freezes, or is cut off', `up to ${stated.silentOfTwo} s longer`],
  ['two of three voters are lost at once', `about ${stated.takeover} s`],
  [
    'all replicas, or the only one, are killed and lose their disks',
    `about ${stated.afterLoss} s on a bucket`,
  ],
  ['only the leader loses the shared storage', `up to ${stated.relief} s`],
  ['the shared storage is down', `at least ${stated.keepsLocks} s`],
])('the row "%s" says "%s"', (row, time) => {
  expect(rows.get(row)).toContain(time)
})
