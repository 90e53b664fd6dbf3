import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeLetter, encodeLetter, type Packet } from '../../src/tunnel/letter.ts'
import { admits, decodeSite } from '../../src/tunnel/site.ts'

const sender = { mailbox: 'ab'.repeat(16), run: '01'.repeat(8) }
const packets: Packet[] = [
  { type: 'data', connection: '02'.repeat(8), sequence: 2 ** 32 - 1, body: Buffer.from('hi') },
  { type: 'close', connection: '03'.repeat(8), sequence: 0, body: Buffer.alloc(0) },
]

test('a letter keeps its format, which other releases read', () => {
  const letter = encodeLetter(sender, packets)

  expect(letter.toString('hex')).toBe(
    `01${sender.mailbox}${sender.run}` +
      '020202020202020202ffffffff000000026869' +
      '0503030303030303030000000000000000',
  )
  expect(decodeLetter(letter)).toEqual({ sender, packets })
})

test('a letter that is cut off, or has another version, is none', () => {
  const letter = encodeLetter(sender, packets.slice(0, 1))

  for (const length of [0, 24, 26, 41, 43])
    expect(decodeLetter(letter.subarray(0, length))).toBeNull()
  expect(decodeLetter(Buffer.concat([Buffer.of(2), letter.subarray(1)]))).toBeNull()
})

test('no bytes make the decoder throw', async () => {
  const header = encodeLetter(sender, [])
  const decodes = (bytes: Uint8Array): void => {
    expect(() => decodeLetter(Buffer.concat([header, bytes]))).not.toThrow()
  }
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), decodes), { seed: 1 })
})

test.each([
  ['heroku', 'heroku', true, true],
  ['heroku', 'render', false, true],
  ['heroku', '', false, true],
  ['', '', false, true],
  ['heroku', 'heroku 17', false, false],
  ['', ' on-vercel', false, false],
  ['heroku 17', 'heroku 17', true, true],
  ['heroku 17', 'heroku 18', false, false],
  ['heroku 17', 'heroku', false, true],
  ['railway  Railway a', 'railway  Railway a', true, true],
  ['railway  Railway a', 'railway  Railway b', false, false],
  ['railway  Railway a', 'railway', true, true],
  ['railway', 'railway  Railway b', true, true],
  ['heroku  Heroku app', 'heroku  Railway a', true, true],
])('a replica at "%s" admits "%s" as a member: %s, as a guest: %s', (own, other, ...expected) => {
  const verdicts = (['member', 'guest'] as const).map((standing) =>
    admits(decodeSite(own), decodeSite(other), standing),
  )

  expect(verdicts).toEqual(expected)
})

test('the site of another process cannot write a line into a log', () => {
  expect(decodeSite('a\nb\u001b[0m c d')).toEqual({
    name: 'a?b??0m',
    environment: { preview: 'c', platform: 'd', id: '' },
  })
})
