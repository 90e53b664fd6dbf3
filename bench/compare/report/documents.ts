/** Replaces the figures of the comparison in docs/: the chart, and the tables of docs/performance.md and bench/figures.md. */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { chartOf } from './chart.ts'
import type { Comparison, Results } from './rows.ts'
import { markdownOf } from './table.ts'

const docs = fileURLToPath(new URL('../../../docs/', import.meta.url))
const figures = fileURLToPath(new URL('../../figures.md', import.meta.url))
const end = '\n<!-- Until here -->'

export function writeDocuments({
  requests,
  recipes,
  backlogs,
  queues,
  groups,
  steps,
  fanOuts,
  tunnel,
  memory,
}: Results): void {
  if (requests !== undefined) {
    writeFileSync(`${docs}comparison.svg`, chartOf(requests))
    replaceTable('<!-- Written by bench compare -->\n\n', requests)
  }
  if (recipes !== undefined) replaceTable('<!-- Written by bench compare: recipes -->\n\n', recipes)
  if (backlogs !== undefined)
    replaceTable('<!-- Written by bench compare: backlogs -->\n\n', backlogs)
  if (queues !== undefined) replaceTable('<!-- Written by bench compare: queues -->\n\n', queues)
  if (groups !== undefined) replaceTable('<!-- Written by bench compare: groups -->\n\n', groups)
  if (steps !== undefined) replaceTable('<!-- Written by bench compare: steps -->\n\n', steps)
  if (fanOuts !== undefined) replaceTable('<!-- Written by bench compare: fan-out -->\n\n', fanOuts)
  if (tunnel !== undefined)
    replaceTable('<!-- Written by bench compare: tunnel -->\n\n', tunnel, figures)
  if (memory !== undefined) replaceTable('<!-- Written by bench compare: memory -->\n\n', memory)
  console.log('written to docs')
}

function replaceTable(begin: string, comparison: Comparison, page = `${docs}performance.md`): void {
  const text = readFileSync(page, 'utf8')
  const from = text.indexOf(begin)
  if (from < 0) throw new Error(`${page} has no place for the table: ${begin}`)
  const after = text.slice(text.indexOf(end, from))
  writeFileSync(page, `${text.slice(0, from)}${begin}${markdownOf(comparison)}${after}`)
}
