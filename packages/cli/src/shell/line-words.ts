/** Splits a line into words, as shells do: with quotes and backslashes, but without variables and patterns. */
import { UsageError } from '../configuration/usage.ts'

/** Matches one of: whitespace, 'single-quoted' text, "double-quoted" text, an escaped character, plain text. */
const part = /(\s+)|'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)/suy

/** Returns the words. Throws a `UsageError` if a quote is not closed. */
export function wordsOf(line: string): readonly string[] {
  const words: string[] = []
  let word: string | undefined
  part.lastIndex = 0
  while (part.lastIndex < line.length) {
    const start = part.lastIndex
    const match = part.exec(line)
    if (match === null)
      throw new UsageError(`close the quote, or write \\ before it: ${line.slice(start)}`)
    const [, space, single, double, escaped, plain] = match
    if (space === undefined) {
      word = (word ?? '') + (single ?? double?.replace(/\\(.)/gsu, '$1') ?? escaped ?? plain ?? '')
    } else if (word !== undefined) {
      words.push(word)
      word = undefined
    }
  }
  return word === undefined ? words : [...words, word]
}

/** Escapes whitespace, quotes and backslashes, so that `wordsOf` reads one word. */
export function quoted(word: string): string {
  return word.replace(/[\s'"\\]/gu, '\\$&')
}
