/**
 * Keeps users' text from being more than text. A name can come from a visitor, and ends up in logs, on terminals and in
 * commands that an operator pastes. Errors and warnings escape their whole message, so their authors need not.
 */

/** Control characters, line separators, and marks that change the direction of text. */
export const unprintable = /[\p{Cc}\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu

const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\t': '\\t', '\r': '\\r' }

/** Returns text on one line, with escapes such as `\n` and `\x1b` for unprintable characters. */
export function onOneLine(text: string): string {
  return text.replace(unprintable, (one) => {
    const code = one.charCodeAt(0)
    return shortEscapes[one] ?? (code < 0x100 ? byteEscape(code) : `\\u${code.toString(16)}`)
  })
}

/** Returns one word of a POSIX shell that means this text. It has no unprintable character. */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-]+$/.test(text)) return text
  if (onOneLine(text) === text) return `'${text.replaceAll("'", "'\\''")}'`
  // A shell without $'…' reads this as another word. It runs nothing, because the word has no quote of its own.
  const bytesOf = (one: string): string => encodeURIComponent(one).replaceAll('%', '\\x')
  return `$'${text.replace(/['\\]/g, (one) => byteEscape(one.charCodeAt(0))).replace(unprintable, bytesOf)}'`
}

function byteEscape(code: number): string {
  return `\\x${code.toString(16).padStart(2, '0')}`
}
