/**
 * The syntax of a JAAS file, in which ZooKeeper's users keep names and passwords:
 *
 *   Server {
 *     org.apache.zookeeper.server.auth.DigestLoginModule required
 *     user_kafka="secret";
 *   };
 *
 * It accepts what Java accepts, and also comments with `#` and a missing last semicolon. Errors name a line, and never
 * quote it: any word can be a password.
 */

/** One login module of a section. */
export interface JaasModule {
  /** The name of its class. */
  readonly name: string
  readonly options: ReadonlyMap<string, string>
}

export class JaasSyntaxError extends Error {
  readonly line: number

  constructor(line: number, message: string) {
    super(message)
    this.line = line
  }
}

interface Token {
  /** `text` is a word or a string in quotes. */
  readonly type: 'text' | '{' | '}' | ';' | '=' | 'end'
  readonly text: string
  readonly line: number
}

const flags = ['required', 'requisite', 'sufficient', 'optional']

/** Returns the modules of each section. Throws `JaasSyntaxError`. */
export function parseJaas(text: string): ReadonlyMap<string, readonly JaasModule[]> {
  const tokens = new Tokens(text)
  const sections = new Map<string, readonly JaasModule[]>()
  while (!tokens.skip('end')) {
    const name = tokens.expect('text', 'the name of a section, such as Server or Client')
    tokens.expect('{', '{ after the name of a section')
    if (sections.has(name.text)) {
      throw new JaasSyntaxError(name.line, 'an earlier section has this name: remove one of them')
    }
    const modules: JaasModule[] = []
    while (!tokens.skip('}')) modules.push(readModule(tokens))
    tokens.skip(';')
    sections.set(name.text, modules)
  }
  return sections
}

function readModule(tokens: Tokens): JaasModule {
  const name = tokens.expect('text', 'the class of a login module, or }')
  const expected =
    'the word required after the class of a login module; only its last option ends with ;'
  const flag = tokens.expect('text', expected)
  if (!flags.includes(flag.text.toLowerCase())) {
    throw new JaasSyntaxError(flag.line, `expected ${expected}`)
  }
  const options = new Map<string, string>()
  while (!tokens.skip(';') && tokens.next.type !== '}') {
    const key = tokens.expect('text', 'an option, such as name="value", or ;')
    tokens.expect('=', '= after the name of an option; put values in double quotes')
    options.set(key.text, tokens.expect('text', 'a value in double quotes').text)
  }
  return { name: name.text, options }
}

const lineEnd = /\r\n?|\n/g
const blank = /\s+|(?:\/\/|#).*|\/\*[^]*?\*\//y
const token = /([{};=])|"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|([^\s{};="'/“”„‘’]+)/y
const escapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

class Tokens {
  next: Token
  readonly #text: string
  #at = 0
  #line = 1

  constructor(text: string) {
    this.#text = text
    this.next = this.#read()
  }

  /** Takes the next token if it has this type. */
  skip(type: Token['type']): boolean {
    if (this.next.type !== type) return false
    this.next = this.#read()
    return true
  }

  expect(type: Token['type'], what: string): Token {
    const { next } = this
    if (this.skip(type)) return next
    throw new JaasSyntaxError(next.line, `expected ${what}`)
  }

  #read(): Token {
    for (let skipped = this.#match(blank); skipped !== null; skipped = this.#match(blank)) {
      this.#line += skipped[0].match(lineEnd)?.length ?? 0
    }
    const line = this.#line
    if (this.#at === this.#text.length) return { type: 'end', text: '', line }
    const found = this.#match(token)
    if (found === null) {
      const message =
        'a quote or a comment is not closed, or a value needs plain double quotes around it'
      throw new JaasSyntaxError(line, message)
    }
    const [, sign, double, single, word] = found
    if (sign !== undefined) return { type: sign as Token['type'], text: sign, line }
    return { type: 'text', text: word ?? unescaped(double ?? single ?? ''), line }
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#text)
    if (found !== null) this.#at = pattern.lastIndex
    return found
  }
}

/** Resolves backslashes as Java's `StreamTokenizer` does. */
function unescaped(text: string): string {
  return text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/g, (_, octal?: string, char = '') =>
    octal === undefined
      ? (escapes[char as string] ?? (char as string))
      : String.fromCharCode(parseInt(octal, 8)),
  )
}
