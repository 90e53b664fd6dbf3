/** Checks the table and the chart of `npm run bench -- compare`. */
import { expect, test } from 'vitest'
import { chartOf } from '../../bench/compare/report/chart.ts'
import { markdownOf } from '../../bench/compare/report/table.ts'
import type { Comparison } from '../../bench/compare/report/rows.ts'
import { readText } from '../support/source-files.ts'

const comparison: Comparison = {
  environment: { cpu: '2 × <processor>', disk: 'ext4', systems: 'A & B', date: '2026-01-02T03:04' },
  systems: ['Conclave', 'etcd'],
  rows: [
    {
      title: 'set',
      unit: '/s',
      kind: 'result',
      rounds: { Conclave: [1_000, 9_000, 3_000], etcd: [1_500], stub: [70_000] },
    },
    { title: 'set', unit: 'µs', kind: 'cost', rounds: { Conclave: [1], etcd: [2] } },
    { title: 'restart', unit: 's', kind: 'result', rounds: { Conclave: [0.5] } },
  ],
}

test('the table of a comparison has the median of every result, and no costs', () => {
  expect(markdownOf(comparison)).toBe(
    [
      '|  | Conclave | etcd | stub |',
      '| --- | ---: | ---: | ---: |',
      '| set | 3,000/s | 1,500/s | 70,000/s |',
      '| restart | 0.50 s | – | – |',
      '',
    ].join('\n'),
  )
})

test('the chart of a comparison has a bar with a value for each result', () => {
  const chart = chartOf(comparison)
  const lengths = [...chart.matchAll(/class="(?:ours|other)".* width="([\d.]+)"/g)].map(
    ([, length]) => Number(length),
  )

  expect(lengths).toHaveLength(3)
  expect(lengths[1]).toBeCloseTo((lengths[0] ?? 0) / 2, 0)
  for (const value of ['3,000/s', '1,500/s', '0.50 s']) expect(chart).toContain(`>${value}</text>`)
})

test('the chart of a comparison is well-formed, and has colours for a dark page', () => {
  const chart = chartOf(comparison)
  const open: string[] = []
  for (const [, end, name = '', empty] of chart.matchAll(/<(\/?)(\w+)[^<>]*?(\/?)>/g)) {
    if (end === '/') expect(open.pop()).toBe(name)
    else if (empty === '') open.push(name)
  }

  expect(open).toEqual([])
  expect(chart).toContain('2 × &lt;processor>')
  expect(chart).toContain('A &amp; B')
  expect(chart).toContain('prefers-color-scheme: dark')
})

test('docs/performance.md has a place for the table of a comparison', () => {
  expect(readText('docs/performance.md')).toMatch(
    /<!-- Written by bench compare -->\n\n\|[^]*\n\n<!-- Until here -->\n/,
  )
})

test("each row of the README's speed table repeats a row of docs/performance.md", () => {
  const rowsOf = (text: string): string[][] =>
    (text.match(/^\|.*\d.*\|$/gm) ?? []).map((row) => row.split(/ ?\| ?/).slice(2, -1))
  const measured = rowsOf(readText('docs/performance.md'))
  const quoted = rowsOf(/^## Speed$[^#]*/m.exec(readText('README.md'))?.[0] ?? '')
  const unmeasured = quoted.filter(
    ([ours, rival = '']) =>
      !measured.some((row) => row[0] === ours && row.includes(rival.replace(/.*: /, ''))),
  )

  expect(quoted.length).toBeGreaterThan(5)
  expect(unmeasured).toEqual([])
})
