import { expect, test } from 'vitest'
import { aclTuple, packTuple, readAcl, unpackTuple } from '../../src/codec/tuple.ts'

const acl = [{ permissions: 31, scheme: 'digest', id: 'é\ud83d\ufffd🚀\ude80:h' }]
/** What the preview has written for that ACL, with msgpackr 2.1.3. */
const stored = Buffer.from('91931fa6646967657374b1c3a9eda0bdefbfbdf09f9a80edba803a68', 'hex')

test('D2: an ACL of the preview with lone surrogates is read, and packed to the same bytes', () => {
  expect(readAcl(unpackTuple('an ACL', stored))).toEqual(acl)
  expect(Buffer.from(packTuple(aclTuple(acl)!))).toEqual(stored)
})
