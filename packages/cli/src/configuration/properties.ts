/**
 * Parses Java properties files, such as `zoo.cfg`: `key=value`, `key: value` or `key value`, with `#` and `!` comments,
 * backslash escapes and line continuations.
 *
 * Unlike Java, it preserves Windows paths. Java reads `C:\data` as `C:data`, finds a tab in `C:\temp`, and joins
 * `C:\data\` with the next line. Here a backslash is literal before a letter or digit (except in `\u0041`), and at the
 * end of a line if the next line is a setting or a comment.
 */
import { isMisread, misreadAdvice } from 'conclave/internal-text'
import { readCommentedText } from './text-file.ts'
import { UsageError } from './usage.ts'

/** Remembers the line of each key for error messages, and which keys were read. */
export class Properties {
  readonly file: string
  readonly #properties: ReadonlyMap<string, Property>
  readonly #readKeys = new Set<string>()

  constructor(file: string, properties: ReadonlyMap<string, Property>) {
    this.file = file
    this.#properties = properties
  }

  static async read(file: string): Promise<Properties> {
    return new Properties(file, parseProperties(await readCommentedText(file)))
  }

  text(key: string): string | undefined {
    this.#readKeys.add(key)
    const value = this.#properties.get(key)?.value
    if (isMisread(value ?? ''))
      throw new UsageError(`${this.placeOf(key)}: ${key} ${misreadAdvice}`)
    return value === '' ? undefined : value
  }

  integer(key: string, min: number, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.text(key)
    if (value === undefined) return undefined
    const number = Number(value)
    if (/^[+-]?\d+$/.test(value) && number >= min && number <= max) return number
    throw this.wrong(key, `expected an integer from ${String(min)} to ${String(max)}`)
  }

  flag(key: string): boolean | undefined {
    const value = this.text(key)?.toLowerCase()
    if (value === undefined) return undefined
    if (value === 'true' || value === 'false') return value === 'true'
    throw this.wrong(key, 'expected true or false')
  }

  /** Returns all keys with this prefix. */
  keysFrom(prefix: string): readonly string[] {
    return [...this.#properties.keys()].filter((key) => key.startsWith(prefix))
  }

  /** Builds the error for an invalid value, with the advice `fix`. Appends any syntax warning, as the likely cause. */
  wrong(key: string, fix: string): UsageError {
    const { value = '', warning } = this.#properties.get(key) ?? {}
    const cause = value === '' || warning === undefined ? '' : `; the value ${warning}`
    return new UsageError(`${this.placeOf(key)}: ${key} is ${value}: ${fix}${cause}`)
  }

  /** Returns the file and line of a key. */
  placeOf(key: string): string {
    return `${this.file}:${String(this.#properties.get(key)?.line ?? 0)}`
  }

  /** The keys that were never read. */
  get unknownKeys(): readonly string[] {
    return [...this.#properties.keys()].filter((key) => !this.#readKeys.has(key))
  }

  /** Syntax warnings for the values that were read. */
  get warnings(): readonly string[] {
    return [...this.#properties].flatMap(([key, { warning }]) =>
      warning === undefined || !this.#readKeys.has(key)
        ? []
        : [`${this.placeOf(key)}: ${key} ${warning}`],
    )
  }
}

export interface Property {
  readonly value: string
  readonly line: number
  /** A warning about a likely syntax mistake, such as quotes around the value. */
  readonly warning: string | undefined
}

function parseProperties(text: string): ReadonlyMap<string, Property> {
  const properties = new Map<string, Property>()
  for (const { content, line } of logicalLines(text)) {
    const [, key = '', value = ''] = setting.exec(content) ?? []
    // As in Java, the last line with a key counts. ZooKeeper trims keys and values.
    properties.set(unescaped(key).trim(), {
      value: unescaped(value).trim(),
      line,
      warning: warningFor(value),
    })
  }
  return properties
}

/** A key ends at the first `=`, `:` or space that is not escaped. */
const setting = /^((?:\\[^]|[^\\=: \t\f])*)[ \t\f]*(?:[=:][ \t\f]*)?([^]*)$/

interface LogicalLine {
  readonly content: string
  /** The number of its first line in the file. */
  readonly line: number
}

/** Matches a line that is never a continuation: a setting (`key=`) or a comment. */
const ownLine = /^\s*(?:[\w.]+\s*=|[#!]\s)/

/** Joins continued lines, and leaves out comments and empty lines. */
function logicalLines(text: string): readonly LogicalLine[] {
  const lines: LogicalLine[] = []
  let begun: LogicalLine | undefined
  const all = text.split(/\r\n|\r|\n/)
  for (const [index, raw] of all.entries()) {
    const part = raw.trimStart()
    if (begun === undefined && /^(?:$|[#!])/.test(part)) continue
    // An even number of backslashes at the end are escaped backslashes.
    const isEscaped = (/\\*$/.exec(part)?.[0].length ?? 0) % 2 === 1
    const isContinued = isEscaped && !ownLine.test(all[index + 1] ?? '')
    const { content, line } = begun ?? { content: '', line: index + 1 }
    begun = { content: content + (isContinued ? part.slice(0, -1) : part), line }
    if (isContinued) continue
    lines.push(begun)
    begun = undefined
  }
  return begun === undefined ? lines : [...lines, begun]
}

const escape = /\\(?:u([\da-fA-F]{4})|([^a-zA-Z\d]))/g

/** A network path of Windows whose backslashes are not escaped: `\\server\data`. */
const networkPath = /^\\\\[^\\]+\\[^\\]/

function unescaped(text: string): string {
  if (networkPath.test(text)) return text
  return text.replace(escape, (_all, code: string | undefined, escaped: string) =>
    code === undefined ? escaped : String.fromCharCode(parseInt(code, 16)),
  )
}

/** Returns a warning for a common mistake, where Java would not read the value as its author intended. */
function warningFor(value: string): string | undefined {
  if (value === '') return 'is empty: the default counts'
  if (/\\(?:[a-zA-Z\d]|$)/.test(value.replace(escape, ''))) {
    return 'has a backslash, which ZooKeeper drops: write two, which both understand'
  }
  if (/^(["']).*\1\s*$/.test(value)) return 'has quotation marks, which are part of it: remove them'
  if (/\s#/.test(value)) return 'has a #, which is part of it: write a comment on its own line'
  // ZooKeeper always reads ISO-8859-1. We read UTF-8, so warn where the results differ.
  const letter = /\P{ASCII}/u.exec(value)?.[0]
  if (letter === undefined) return undefined
  const units = letter.split('').map((unit) => unit.charCodeAt(0).toString(16).padStart(4, '0'))
  const both = `write ${units.map((unit) => `\\u${unit}`).join('')} for ${letter}`
  return `is read as UTF-8, but ZooKeeper reads ISO-8859-1: ${both}, which both understand`
}
