/**
 * Formats output as lines, JSON and tables. Escapes control characters, so that znode contents cannot inject terminal
 * sequences or hide text.
 */
import { onOneLine, unprintable } from 'conclave/internal-text'

export { onOneLine, shellWord } from 'conclave/internal-text'

/** Returns text with its line breaks and tabs, and with escapes for other unprintable characters. */
export function onLines(text: string): string {
  return text.replace(/[^\n\t]+/g, onOneLine)
}

/** Returns one line of JSON. Also escapes the unprintable characters that `JSON.stringify` leaves as they are. */
export function jsonLine(value: unknown): string {
  return `${printableJson(JSON.stringify(value))}\n`
}

/** Returns lines of JSON with the same meaning, and without unprintable characters. */
export function printableJson(lines: string): string {
  return lines.replace(unprintable, (one) => (one === '\n' ? one : `\\u${hex(one, 4)}`))
}

/** Converts the values that JSON cannot represent: `undefined`, bigints and bytes. */
export function printable(value: unknown): unknown {
  if (value === undefined) return null
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  if (value instanceof Uint8Array) return { base64: Buffer.from(value).toString('base64') }
  if (Array.isArray(value)) return value.map(printable)
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, printable(one)]))
}

/** Returns JSON with escapes for all characters outside ASCII, so that it means the same in every code page. */
export function asciiJson(json: string): string {
  return json.replace(/[\u0080-\uffff]/g, (one) => `\\u${hex(one, 4)}`)
}

function hex(one: string, digits: number): string {
  return one.charCodeAt(0).toString(16).padStart(digits, '0')
}

/** Renders an aligned table. Numeric columns are right-aligned; values of more than 12 digits count as ids. */
export function tableOf(rows: readonly (readonly string[])[], heading?: readonly string[]): string {
  const shown = rows.map((row) => row.map(onOneLine))
  const all = heading === undefined ? shown : [heading, ...shown]
  const columnCount = Math.max(0, ...all.map((row) => row.length))
  const columns = Array.from({ length: columnCount }, (_, index) => ({
    width: all.reduce((most, row) => Math.max(most, row[index]?.length ?? 0), 0),
    isNumeric: shown.length > 0 && shown.every((row) => /^\d{1,12}$/.test(row[index] ?? '')),
  }))
  const lineOf = (row: readonly string[]): string =>
    columns
      .map(({ width, isNumeric }, index) => {
        const cell = row[index] ?? ''
        return isNumeric ? cell.padStart(width) : cell.padEnd(width)
      })
      .join('  ')
      .trimEnd()
  return all.map((row) => `${lineOf(row)}\n`).join('')
}

/** Returns a time in UTC, to the second; `-` if there is none. */
export function timeText(ms: number | undefined): string {
  return ms === undefined ? '-' : new Date(ms).toISOString().slice(0, 19) + 'Z'
}
