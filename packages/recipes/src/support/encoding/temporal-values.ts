/**
 * Stores the values of Temporal. Each is a string in the data, as in JSON, and a *mark* beside the data tells its class. So
 * any reader of MessagePack still reads the value, with strings in their places.
 */
import { CoordinationError } from '@conclave/core'

/** A mark stores the index of its class, so only append to this list. */
const classNames = [
  'Instant',
  'ZonedDateTime',
  'PlainDate',
  'PlainTime',
  'PlainDateTime',
  'PlainYearMonth',
  'PlainMonthDay',
  'Duration',
] as const
const tags: readonly string[] = classNames.map((name) => `Temporal.${name}`)

const durationUnits = [
  'years',
  'months',
  'weeks',
  'days',
  'hours',
  'minutes',
  'seconds',
  'milliseconds',
  'microseconds',
  'nanoseconds',
] as const

/** What `from` of the class takes. */
type Source = string | Temporal.DurationLike

/** `position` counts the strings of the data in depth-first order, without keys. `exact` is present if the string loses something. */
export type TemporalMark = readonly [position: number, classIndex: number, exact?: Source]

/** Returns true for a result of `classOf` such as `Temporal.Instant`. The values of a polyfill have these tags too. */
export function isTemporalTag(tag: string): boolean {
  return tags.includes(tag)
}

/** Returns the string and the mark of a value with that tag. Throws if a reader could not restore it. */
export function markTemporal(value: object, tag: string, position: number): [string, TemporalMark] {
  const text = (value as Temporal.Instant).toJSON()
  const [classIndex, exact] = [tags.indexOf(tag), exactOf(value, tag, text)]
  const mark: TemporalMark = exact === text ? [position, classIndex] : [position, classIndex, exact]
  restore(text, mark)
  return [text, mark]
}

/** Returns true if `other` is a value of the same class that would be stored in the same way. */
export function isSameTemporal(value: object, other: unknown, tag: string): boolean {
  if (Object.prototype.toString.call(other) !== `[object ${tag}]`) return false
  const [one, two] = [value, other as object].map((given) => markTemporal(given, tag, 0))
  return JSON.stringify(one) === JSON.stringify(two)
}

/** Replaces the marked strings of freshly decoded data, in place, and returns the data. */
export function withTemporals(data: unknown, marks: readonly TemporalMark[]): unknown {
  let [position, next] = [-1, 0]
  const visit = (part: unknown): unknown => {
    if (typeof part === 'string') {
      const mark = marks[next]
      if ((position += 1) !== mark?.[0]) return part
      next += 1
      return restore(part, mark)
    }
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return part
    const fields = part as Record<string, unknown>
    for (const key of Object.keys(fields)) fields[key] = visit(fields[key])
    return part
  }
  return visit(data)
}

function exactOf(value: object, tag: string, text: string): Source {
  // The string rounds an offset to minutes. Old dates have seconds there.
  if (tag === 'Temporal.ZonedDateTime')
    return text.replace(/[+-]\d\d:\d\d(?=\[)/, (value as Temporal.ZonedDateTime).offset)
  if (tag !== 'Temporal.Duration') return text
  checkTemporal('Duration')
  // The string turns 1,500 milliseconds into 1.5 seconds.
  const [duration, parsed] = [value as Temporal.Duration, Temporal.Duration.from(text)]
  if (durationUnits.every((unit) => duration[unit] === parsed[unit])) return text
  return Object.fromEntries(
    durationUnits.flatMap((unit) => (duration[unit] === 0 ? [] : [[unit, duration[unit]]])),
  )
}

function restore(text: string, [, classIndex, exact = text]: TemporalMark): unknown {
  const name = classNames[classIndex]
  // A later release has written it.
  if (name === undefined) return text
  checkTemporal(name)
  if (name === 'Duration') return Temporal.Duration.from(exact)
  // The instant stays, even if the rules of its zone have changed since.
  if (name === 'ZonedDateTime')
    return Temporal.ZonedDateTime.from(exact as string, { offset: 'use' })
  return Temporal[name].from(text)
}

/** Some builds of Node lack Temporal. */
function checkTemporal(className: string): void {
  if ('Temporal' in globalThis) return
  const message = `the value has a Temporal.${className}, but this build of Node has no Temporal: use a build that has it, or set globalThis.Temporal to a polyfill`
  throw new CoordinationError('UNIMPLEMENTED', message)
}
