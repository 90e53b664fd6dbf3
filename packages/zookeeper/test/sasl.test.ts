/** DIGEST-MD5 and JAAS files: known answers, and random input for their parsers. `FUZZ_RUNS=1000000` runs longer. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { JaasSyntaxError, parseJaas, SaslLogin, SaslUsers } from '@conclave/zookeeper'
import { parseDirectives } from '../src/sasl/directives.ts'

const runs = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 300) }
const character = fc
  .oneof(fc.nat(0xff), fc.nat(0xd7ff), fc.constant(0x1f511))
  .map((code) => String.fromCodePoint(code))
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const textOf = (token: Uint8Array): string => Buffer.from(token).toString('latin1')

/** Returns the text with a few parts removed, repeated or inserted. */
function damaged(text: string, pieces: readonly string[]): fc.Arbitrary<string> {
  const piece = fc.oneof(fc.constantFrom(...pieces), fc.string({ unit: character, maxLength: 3 }))
  const edit = fc.tuple(fc.nat(text.length), fc.nat(12), piece)
  return fc
    .array(edit, { minLength: 1, maxLength: 4 })
    .map((edits) =>
      edits.reduce(
        (all, [at, length, put]) => all.slice(0, at) + put + all.slice(at + length),
        text,
      ),
    )
}

describe('DIGEST-MD5', () => {
  const users = new SaslUsers([
    ['ann', ['old', 'new']],
    ['bob', ['his']],
  ])
  const { nonce, token: challenge } = users.challenge()
  const response = textOf(new SaslLogin('ann', 'new').respond(challenge)!.token)

  test('a client answers the example of RFC 2831', () => {
    const example =
      'realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8'
    const { token, isConfirmedBy } = new SaslLogin('chris', 'secret').respond(
      bytes(example),
      'OA6MHXh6VqTrRk',
      'imap/elwood.innosoft.com',
    )!

    expect(textOf(token)).toContain(',response=d388dad90d4bbd760a152321f2143af7,')
    expect(isConfirmedBy(bytes('rspauth=ea40f60335c427b5527b84dbabcdfffd'))).toBe(true)
    expect(isConfirmedBy(bytes('rspauth=ea40f60335c427b5527b84dbabcdfffe'))).toBe(false)
    expect(isConfirmedBy(bytes(''))).toBe(false)
  })

  test('a server accepts each password of a user, and no other', () => {
    const verdict = (name: string, password: string): string =>
      users.verify(nonce, new SaslLogin(name, password).respond(challenge)!.token).type

    expect([verdict('ann', 'old'), verdict('ann', 'new')]).toEqual(['accepted', 'accepted'])
    for (const name of ['ann', 'eve', 'constructor']) expect(verdict(name, 'his')).toBe('refused')
  })

  test('a response counts for one challenge and one user only', () => {
    expect(users.verify(users.challenge().nonce, bytes(response)).type).toBe('refused')
    for (const more of [',authzid="bob"', ',username="bob"']) {
      expect(users.verify(nonce, bytes(response + more)).type).toBe('refused')
    }
  })

  test('any name and password work', async () => {
    const text = fc.string({ unit: character, minLength: 1 })
    const property = fc.property(fc.oneof(text, fc.string()), text, (name, password) => {
      const server = new SaslUsers([[name, [password]]])
      const answer = new SaslLogin(name, password).respond(challenge)!
      const verdict = server.verify(nonce, answer.token)
      expect(verdict).toMatchObject({ type: 'accepted', user: name })
      expect('token' in verdict && answer.isConfirmedBy(verdict.token)).toBe(true)
    })
    await fc.assert(property, runs)
  })

  const pieces = ['', '"', '\\', ',', '=', ' ', ',authzid="bob"', 'bob', '"'.repeat(5_000)]

  test('a corrupt response is refused, unless its hash and its user are intact', async () => {
    const [hash = ''] = /[0-9a-f]{32}/.exec(response) ?? []
    const property = fc.property(damaged(response, pieces), (text) => {
      const verdict = users.verify(nonce, bytes(text))
      const isIntact = textOf(bytes(text)).includes(hash)
      return verdict.type === 'refused' || (verdict.user === 'ann' && isIntact)
    })
    await fc.assert(property, runs)
  })

  test('a client never sends its password, whatever the challenge is', async () => {
    const login = new SaslLogin('ann', 'f00dfeed!')
    const property = fc.property(damaged(textOf(challenge), pieces), (text) => {
      const answer = login.respond(bytes(text))
      return answer === undefined || !textOf(answer.token).includes('f00dfeed!')
    })
    await fc.assert(property, runs)
  })
})

describe('a JAAS file', () => {
  const file = String.raw`/* Two
lines. */ KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule REQUIRED; };
"Server" {
  // user_old="gone"
  org.apache.zookeeper.server.auth.DigestLoginModule required
    debug=true user_ann = "f00d//; }\"\\\101" # a comment
    "user_b c"='f00dfeed';
}`

  test('has sections, modules and options, with the comments, quotes and escapes of Java', () => {
    for (const lineEnd of ['\n', '\r\n', '\r']) {
      const sections = parseJaas(file.replaceAll('\n', lineEnd))

      expect([...sections.keys()]).toEqual(['KafkaServer', 'Server'])
      expect(Object.fromEntries(sections.get('Server')![0]!.options)).toEqual({
        debug: 'true',
        user_ann: 'f00d//; }"\\A',
        'user_b c': 'f00dfeed',
      })
    }
  })

  test.each([
    ['a semicolon after each option', 'S {\nM required\na="1";\nb="2";\n};', 4],
    ['an open quote', 'S {\nM required a="1;\n};', 2],
    ['typographic quotes', 'S {\nM required a=“1”;\n};', 2],
    ['a slash without quotes, where Java would cut the value', 'S {\n\nM required a=b/c;\n};', 3],
    ['an open comment', 'S { };\n/* S', 2],
    ['a missing end', 'S {\nM required;\n', 3],
    ['a section twice', 'S { };\nS { };', 2],
  ])('with %s is refused at its line', (_what, text, line) => {
    expect(() => parseJaas(text)).toThrow(expect.objectContaining({ line }))
  })

  test('that is corrupt is read or refused, and no error shows a password', async () => {
    const pieces = ['', '"', "'", '\\', '{', '}', ';', '=', '/*', '*/', '//', '\n', ' ']
    const property = fc.property(damaged(file, pieces), (text) => {
      try {
        return parseJaas(text) instanceof Map
      } catch (error) {
        return error instanceof JaasSyntaxError && !error.message.includes('f00d')
      }
    })
    await fc.assert(property, runs)
  })

  test.each(['"', '"\\', '/*', '/* ', 'a', ' ', 'a{};'])(
    'of a megabyte of %j is refused',
    (piece) => {
      const parse = (): unknown => parseJaas(`${piece.repeat(2 ** 20 / piece.length)}=`)
      expect(parse).toThrow(JaasSyntaxError)
    },
  )

  test('with one value of a megabyte is read', () => {
    const value = 'x'.repeat(2 ** 20)
    expect(parseJaas(`S{M required a="${value}";};`).get('S')?.[0]?.options.get('a')).toBe(value)
  })
})

test('blanks around a value are skipped, and responses full of them do not stall a peer', () => {
  const spaced = parseDirectives(Buffer.from('a =  "b" , c =  , d = e '))
  expect(Object.fromEntries(spaced ?? [])).toEqual({ a: 'b', c: '', d: 'e' })
  // With backtracking, these take minutes.
  const blanks = Buffer.from(`a=${' '.repeat(4_090)}"`)
  const parsed = Array.from({ length: 5_000 }, () => parseDirectives(blanks))
  expect(new Set(parsed)).toEqual(new Set([undefined]))
})
