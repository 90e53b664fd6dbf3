/** Parses DIGEST-MD5 messages (RFC 2831, section 7): comma-separated `name=value` or `name="value"` directives. */

/** The limit of RFC 2831 for a client's response. Challenges are shorter. */
const maxTokenBytes = 4_096

/** Matches one directive. `(?!\s)` prevents quadratic backtracking over whitespace around an empty value. */
const directive = /([\w-]+)\s*=\s*(?!\s)(?:"((?:[^"\\]|\\.)*)"|([^\s",]*))\s*(?:,[\s,]*|$)/sy

/**
 * Returns a message's values, as latin1 strings, by lower-case name. Returns `undefined` if the message is invalid or
 * too long, or repeats a name. Only `realm` may repeat; the first one is used.
 */
export function parseDirectives(token: Uint8Array): ReadonlyMap<string, string> | undefined {
  if (token.length > maxTokenBytes) return undefined
  const text = Buffer.from(token)
    .toString('latin1')
    .replace(/^[\s,]+/, '')
  const values = new Map<string, string>()
  directive.lastIndex = 0
  while (directive.lastIndex < text.length) {
    const [, given, quoted, plain = ''] = directive.exec(text) ?? []
    const name = given?.toLowerCase()
    if (name === undefined || (values.has(name) && name !== 'realm')) return undefined
    if (!values.has(name)) values.set(name, quoted?.replace(/\\(.)/gs, '$1') ?? plain)
  }
  return values
}

/** Returns a value in quotes. */
export function quote(value: string): string {
  return `"${value.replace(/["\\]/g, '\\$&')}"`
}
