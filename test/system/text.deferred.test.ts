/**
 * Checks that all codecs preserve text, with any characters and any length, wherever users can
 * enter text.
 */
import {
  makeZxid,
  noPage,
  PageError,
  normalizeAcl,
  type AclEntry,
  type ForwardedRequest,
  type Identity,
  type Txn,
} from '@conclave/core/internal'
import { Codec, defaultTransportLimits, FrameSplitter } from '@conclave/net'
import { pageCodec } from '@conclave/storage'
import { JuteReader, JuteWriter, readAcl, writeAcl } from '@conclave/zookeeper'
import * as fc from 'fast-check'
// Loads the native part of msgpackr if it is installed, as an application may. It changes how
// msgpackr decodes strings, but must not change our results.
import 'msgpackr'
import { describe, expect, test } from 'vitest'
import { readEntry, recordChange } from '../../packages/storage/src/snapshot/keyspace.ts'
import { packBody, readBody } from '../../packages/storage/src/wal/record.ts'
import { znode } from '../../packages/storage/test/suite/replica.ts'

const header = { timeMs: 1_700_000_000_000, session: makeZxid(1, 1) as never, requestId: 1 }
const limits = defaultTransportLimits
const link = new Codec({
  limits,
  parsePage: () => {
    throw new PageError('no page is sent here')
  },
})

/** A path, and the texts in ACLs and identities. */
interface Texts {
  readonly path: string
  readonly texts: readonly string[]
}

const entriesOf = (texts: readonly string[]): readonly AclEntry[] =>
  texts.map((text) => ({ permissions: 31, scheme: text, id: text }))

/**
 * Every codec that text passes on its way to disk, to another peer or to a client. Each function
 * checks that it is unchanged.
 */
const ways: Readonly<Record<string, (given: Texts) => void>> = {
  'the log': ({ path, texts }) => {
    const acl = entriesOf(texts)
    const { session } = header
    const txns: readonly Txn[] = [
      { type: 'set-acl', ...header, path, acl, aversion: 1 },
      { type: 'delete', ...header, path },
      { type: 'transaction', ...header, txns: [{ type: 'set-acl', path, acl, aversion: 1 }] },
      { type: 'close-session', ...header, closed: session, reason: 'closed', paths: [path] },
      { type: 'refuse', ...header, code: 'NO_NODE', path, operation: 0, limit: null },
    ]
    const draft = { first: makeZxid(1, 1), previous: noPage, reconfigures: false, txns }
    expect(pageCodec.decode(pageCodec.parse(pageCodec.encode(draft).bytes))).toStrictEqual(txns)
    const record = { type: 'damage-found', reason: texts[0] ?? '' } as const
    expect(readBody(record.type, packBody(record), pageCodec)).toStrictEqual(record)
  },
  'the snapshot': ({ path, texts }) => {
    const record = { ...znode(path, null), acl: entriesOf(texts) }
    const { key, value } = recordChange({ type: 'znode', znode: record })
    const read = readEntry(key, value ?? new Uint8Array())
    expect(read).toStrictEqual({ type: 'record', record: { type: 'znode', znode: record } })
  },
  'a link between peers': ({ path, texts }) => {
    const identities: readonly Identity[] = texts.map((text) => ({ scheme: text, id: text }))
    const forwarded: ForwardedRequest = {
      session: header.session,
      requestId: 1,
      hostedSince: makeZxid(1, 1),
      identities,
      request: { type: 'set-acl', path, acl: entriesOf(texts), version: -1 },
    }
    const message = { type: 'requests', requests: [forwarded] } as const
    const splitter = new FrameSplitter({
      liveness: limits.maxLivenessBytes,
      control: limits.maxControlBytes,
      page: limits.maxPageBytes,
      'snap-chunk': limits.maxSnapshotChunkBytes,
    })
    splitter.push(Buffer.concat(link.encodeData([message])))
    const frame = splitter.next()
    const read = frame === null ? [] : link.decodeData(frame)
    expect(read).toStrictEqual([message])
  },
  "ZooKeeper's protocol": ({ path, texts }) => {
    const writer = new JuteWriter()
    writer.string(path)
    writeAcl(writer, entriesOf(texts))
    const reader = new JuteReader()
    reader.reset(writer.take())
    expect(reader.string()).toBe(path)
    expect(readAcl(reader)).toStrictEqual(entriesOf(texts))
  },
}

/** Text has another binary format from some of these lengths on. */
const lengths = [0, 1, 15, 16, 31, 32, 33, 63, 64, 65, 127, 255, 256, 1_000, 65_535]
const oddUnits = ['\ufeff', '\ufffd', '\uffff', '\0', '\ud83d', '\ude80', '🚀', 'é', '€']
const anyUnit = fc.oneof(
  { weight: 4, arbitrary: fc.constant('a') },
  fc.constantFrom(...oddUnits),
  fc.string({ unit: 'binary', minLength: 1, maxLength: 1 }),
)
/** Some units, which are repeated or cut until the text has its length. */
const anyText = fc
  .tuple(fc.array(anyUnit, { minLength: 1, maxLength: 40 }), fc.constantFrom(...lengths))
  .map(([units, length]) => {
    const text = units.join('')
    return text.repeat(Math.ceil(length / text.length)).slice(0, length)
  })
const anyProperText = anyText.filter((text) => text.isWellFormed())

/** Returns all code points except surrogates, in order, in texts of `perText` characters. */
function allCharacters(perText: number): string[] {
  const texts: string[] = []
  let text: string[] = []
  for (let point = 0; point <= 0x10ffff; point += 1) {
    if (point >= 0xd800 && point <= 0xdfff) continue
    text.push(String.fromCodePoint(point))
    if (text.length < perText && point < 0x10ffff) continue
    texts.push(text.join(''))
    text = []
  }
  return texts
}

describe.each(Object.entries(ways))('text through %s', (_, carry) => {
  test('every character is preserved in short and long texts', () => {
    for (const perText of [15, 1_000]) {
      const all = allCharacters(perText)
      for (let at = 0; at < all.length; at += 1_000) {
        carry({ path: '/\ufeff', texts: all.slice(at, at + 1_000) })
      }
    }
  })

  test('text of any length is preserved, even if it begins with U+FEFF', async () => {
    await fc.assert(
      fc.property(anyProperText, fc.array(anyProperText, { maxLength: 3 }), (name, texts) => {
        carry({ path: `/${name}`, texts: [...texts, `\ufeff${name}`] })
      }),
    )
  })
})

describe('unpaired surrogates', () => {
  test('are refused anywhere in the text of an ACL', async () => {
    await fc.assert(
      fc.property(anyText, (text) => {
        const user = text.replaceAll(':', '')
        const asked = [{ permissions: 31, scheme: 'digest', id: `${user}:hash` }]
        const certificate = [{ permissions: 31, scheme: 'x509', id: `CN=${text}` }]

        expect(normalizeAcl(asked, [])).toEqual(user.isWellFormed() ? asked : undefined)
        expect(normalizeAcl(certificate, [])).toEqual(text.isWellFormed() ? certificate : undefined)
      }),
    )
  })

  test.each(['the log', 'the snapshot'])(
    'are preserved by %s because the preview accepted them',
    (way) => {
      for (let unit = 0xd800; unit <= 0xdfff; unit += 1) {
        const half = String.fromCharCode(unit)
        ways[way]?.({ path: '/a', texts: [half, `🚀 ${half}é:hash`, half.repeat(2).padEnd(300)] })
      }
    },
  )
})
