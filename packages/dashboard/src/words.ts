/** Formats counts, lists, durations and errors for the dashboard's texts. */
import type { RecordedError } from '@conclave/recipes'

/** Cached, because creating a formatter costs more than a hundred uses. */
const digits = new Intl.NumberFormat('en')
const numbers = ['none', 'one', 'two', 'three', 'four', 'five', 'six']

/** Returns `none`, `one`, `two`, and digits from 7. */
export function numberWord(count: number): string {
  return numbers[count] ?? String(count)
}

/** Returns `12,345`. */
export function number(count: number): string {
  return digits.format(count)
}

/** Returns `1 lock`, `2 locks`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${digits.format(count)} ${count === 1 ? noun : plural}`
}

/** Returns `a`, `a and b`, `a, b and c`. */
export function listed(items: readonly (string | number)[]): string {
  const last = items.at(-1) ?? ''
  return items.length < 2 ? String(last) : `${items.slice(0, -1).join(', ')} and ${last}`
}

/** Returns `peer 2`, `peers 2 and 3`. */
export function peers(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'peer' : 'peers'} ${listed(ids)}`
}

/** Returns a duration such as `320 ms`, `4.2 s`, `12 min` or `3 h`. */
export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`
  if (ms < 60_000) return `${ms < 10_000 ? Math.round(ms / 100) / 10 : Math.round(ms / 1_000)} s`
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`
}

const intervalUnits = [
  [86_400_000, 'days'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const

/** Returns a time without rounding it, such as `90 s` or `24 h`. */
export function interval(ms: number): string {
  const [unitMs, unit] = intervalUnits.find(
    ([one]) => ms % one === 0 && (one < 86_400_000 || ms > one),
  ) ?? [1, 'ms']
  return `${digits.format(ms / unitMs)} ${unit}`
}

const units = ['KiB', 'MiB', 'GiB']

/** Returns `12 bytes` or `1.5 MiB`. */
export function size(bytes: number): string {
  const at = units.findLastIndex((_, index) => bytes >= 1024 ** (index + 1))
  const unit = units[at]
  if (unit === undefined) return counted(bytes, 'byte')
  return `${(bytes / 1024 ** (at + 1)).toFixed(1)} ${unit}`
}

/** Returns the text with a capital letter in front. */
export function capitalized(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1)
}

/** Returns `TypeError: fetch failed; cause: Error: refused (ECONNREFUSED)`. `maxLength` limits each message. */
export function errorText(error: RecordedError, maxLength = Infinity): string {
  return [error, ...(error.causes ?? [])]
    .map(({ name, message, code = '' }) => {
      const text = `${name}: ${message.slice(0, maxLength)}`
      return text.includes(code) ? text : `${text} (${code})`
    })
    .join('; cause: ')
}
