/**
 * Reads Java's properties files, such as `zoo.cfg`: `key=value`, `key: value` or `key value`; comments after `#` or
 * `!`; a backslash at the end of a line continues it, and escapes a character elsewhere.
 *
 * One deviation: a backslash stays where it ends or separates the names in a path of Windows. Java reads
 * `C:\data` as `C:data`, `C:\temp` with a tab, and joins `C:\data\` with the setting in the next line, which
 * nobody means. So a backslash stays before a letter or digit, except in `\u0041`, and before a line that is a
 * setting or a comment of its own.
 */
import { readAnyText, type TextFile } from './text-file.ts'
import { UsageError } from './usage.ts'

/** Remembers the line of each key for error messages, and which keys were read. */
export class Properties {
  readonly file: string
  readonly #properties: ReadonlyMap<string, Property>
  readonly #asked = new Set<string>()

  constructor(file: string, properties: ReadonlyMap<string, Property>) {
    this.file = file
    this.#properties = properties
  }

  static async read(file: string): Promise<Properties> {
    return new Properties(file, parseProperties(await readAnyText(file)))
  }

  text(key: string): string | undefined {
    this.#asked.add(key)
    const value = this.#properties.get(key)?.value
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

  /** Returns the error for an invalid value. `fix` says what to do. A doubt about the value is often the cause. */
  wrong(key: string, fix: string): UsageError {
    const { value = '', doubt } = this.#properties.get(key) ?? {}
    const cause = value === '' || doubt === undefined ? '' : `; the value ${doubt}`
    return new UsageError(`${this.placeOf(key)}: ${key} is ${value}: ${fix}${cause}`)
  }

  /** Returns the file and line of a key. */
  placeOf(key: string): string {
    return `${this.file}:${String(this.#properties.get(key)?.line ?? 0)}`
  }

  /** The keys that were never read. */
  get unknownKeys(): readonly string[] {
    return [...this.#properties.keys()].filter((key) => !this.#asked.has(key))
  }

  /** Warnings about values that were read, but may mean something else than their author thinks. */
  get doubts(): readonly string[] {
    return [...this.#properties].flatMap(([key, { doubt }]) =>
      doubt === undefined || !this.#asked.has(key) ? [] : [`${this.placeOf(key)}: ${key} ${doubt}`],
    )
  }
}

export interface Property {
  readonly value: string
  readonly line: number
  /** Why the value may mean something else than its author thinks. */
  readonly doubt: string | undefined
}

function parseProperties({ text, encoding }: TextFile): ReadonlyMap<string, Property> {
  const properties = new Map<string, Property>()
  for (const { content, line } of logicalLines(text)) {
    const [, key = '', value = ''] = setting.exec(content) ?? []
    // As in Java, the last line with a key counts. ZooKeeper trims keys and values.
    properties.set(unescaped(key).trim(), {
      value: unescaped(value).trim(),
      line,
      doubt: doubtAbout(value, encoding),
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

/** The start of a line that does not continue the one before: `key=`, or `#` and a space. */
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

/** Returns the warning for a value that people often write in another way than Java reads it. */
function doubtAbout(value: string, encoding: TextFile['encoding']): string | undefined {
  if (value === '') return 'is empty: the default counts'
  if (/\\(?:[a-zA-Z\d]|$)/.test(value.replace(escape, ''))) {
    return 'has a backslash, which ZooKeeper drops: write two, which both understand'
  }
  if (/^(["']).*\1\s*$/.test(value)) return 'has quotation marks, which are part of it: remove them'
  if (/\s#/.test(value)) return 'has a #, which is part of it: write a comment on its own line'
  // ZooKeeper always reads ISO-8859-1. But editors save UTF-8, and people mean the letters that they see.
  const letter = encoding === 'ISO-8859-1' ? undefined : /\P{ASCII}/u.exec(value)?.[0]
  if (letter === undefined) return undefined
  const units = letter.split('').map((unit) => unit.charCodeAt(0).toString(16).padStart(4, '0'))
  const both = `write ${units.map((unit) => `\\u${unit}`).join('')} for ${letter}`
  return `is read as ${encoding}, but ZooKeeper reads ISO-8859-1: ${both}, which both understand`
}
