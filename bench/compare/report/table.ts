/** The results as a table: as text for terminals, and in Markdown for the documents. */
import { format, resultOf, stubName, type Comparison, type Row } from './rows.ts'

const titleWidth = 46
const cellWidth = 14

/** Returns the first line of the text. */
export function headOf(columns: readonly string[]): string {
  return lineOf('', columns)
}

/** Returns one line of the text. */
export function textOf(row: Row, columns: readonly string[]): string {
  return lineOf(row.title, cellsOf(row, columns))
}

function lineOf(title: string, cells: readonly string[]): string {
  return title.padEnd(titleWidth) + cells.map((cell) => cell.padStart(cellWidth)).join('')
}

function cellsOf(row: Row, columns: readonly string[]): readonly string[] {
  return columns.map((system) => format(resultOf(row, system), row.unit))
}

/** Returns the results, without their costs. */
export function markdownOf({ systems, rows }: Comparison): string {
  const columns = rows.some(({ rounds }) => stubName in rounds) ? [...systems, stubName] : systems
  const lines = [
    ['', ...columns],
    ['---', ...columns.map(() => '---:')],
    ...rows
      .filter(({ kind }) => kind === 'result')
      .map((row) => [row.title, ...cellsOf(row, columns)]),
  ]
  return lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}
