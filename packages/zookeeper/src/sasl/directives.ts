/** The syntax of DIGEST-MD5's messages (RFC 2831, section 7): `name=value` or `name="value"`, with commas between them. */

/** The limit of RFC 2831 for a client's response. Challenges are shorter. */
const maxTokenBytes = 4_096

/** Matches one directive. `(?!\s)` prevents quadratic backtracking over whitespace around an empty value. */
const directive = /([\w-]+)\s*=\s*(?!\s)(?:"((?:[^"\\]|\\.)*)"|([^\s",]*))\s*(?:,[\s,]*|$)/sy

/**
 * Returns the values of a message by their names in lower case, with one character for each byte. Returns `undefined` if
 * the message is invalid or too long, or has a name twice. Of several realms, which a server may offer, the first counts.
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
