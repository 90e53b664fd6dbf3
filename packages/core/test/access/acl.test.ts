/** Access lists: what they allow, how they are stored, and how address patterns match. */
import { describe, expect, test } from 'vitest'
import {
  addressesMatch,
  isAddressPattern,
  isAllowed,
  maskAcl,
  openAcl,
  permissions,
  normalizeAcl,
  type AclEntry,
  type Identity,
} from '../../src/internal.ts'

const ann: Identity = { scheme: 'digest', id: 'ann:hash' }
const bob: Identity = { scheme: 'digest', id: 'bob:hash' }
const here: Identity = { scheme: 'ip', id: '10.1.2.3' }
const root: Identity = { scheme: 'super', id: '' }
const { read, write, admin } = permissions

function entry(bits: number, { scheme, id }: Identity): AclEntry {
  return { permissions: bits, scheme, id }
}

describe('permissions', () => {
  test('the open list allows everything to every session', () => {
    expect(isAllowed(null, admin, [])).toBe(true)
    expect(isAllowed(openAcl, admin, [])).toBe(true)
  })

  test('an entry gives its permissions to its identity only', () => {
    const acl = [entry(read, ann), entry(write, bob)]

    expect(isAllowed(acl, read, [ann])).toBe(true)
    expect(isAllowed(acl, write, [ann])).toBe(false)
    expect(isAllowed(acl, write, [ann, bob])).toBe(true)
    expect(isAllowed(acl, read | admin, [ann])).toBe(true)
    expect(isAllowed(acl, read, [])).toBe(false)
    expect(isAllowed(acl, read, [{ scheme: 'x509', id: ann.id }])).toBe(false)
  })

  test('super may do everything', () => {
    expect(isAllowed([entry(read, ann)], admin, [root])).toBe(true)
  })

  test('world:anyone includes sessions without an identity', () => {
    expect(isAllowed([entry(read, { scheme: 'world', id: 'anyone' })], read, [])).toBe(true)
  })

  test('an address pattern applies to sessions from matching addresses', () => {
    const acl = [entry(read, { scheme: 'ip', id: '10.1.0.0/16' })]

    expect(isAllowed(acl, read, [here])).toBe(true)
    expect(isAllowed(acl, read, [{ scheme: 'ip', id: '10.2.0.1' }])).toBe(false)
  })
})

describe('storing a list', () => {
  test('duplicates are removed, and the open list becomes null', () => {
    expect(normalizeAcl([entry(read, ann), entry(read, ann)], [])).toEqual([entry(read, ann)])
    expect(normalizeAcl(openAcl, [])).toBeNull()
    expect(normalizeAcl([...openAcl, entry(read, ann)], [])).toEqual([...openAcl, entry(read, ann)])
  })

  test('auth is replaced by all proved identities, but not by an address', () => {
    const asked = [entry(read, { scheme: 'auth', id: 'ignored' })]

    expect(normalizeAcl(asked, [ann, here, bob])).toEqual([entry(read, ann), entry(read, bob)])
    expect(normalizeAcl(asked, [here])).toBeUndefined()
    expect(normalizeAcl(asked, [root])).toBeUndefined()
    expect(normalizeAcl(asked, [])).toBeUndefined()
  })

  test.each([
    ['an empty list', []],
    ['an unknown scheme', [entry(read, { scheme: 'kerberos', id: 'x' })]],
    ['world, but not anyone', [entry(read, { scheme: 'world', id: 'someone' })]],
    ['a digest without a colon', [entry(read, { scheme: 'digest', id: 'ann' })]],
    ['a digest with two colons', [entry(read, { scheme: 'digest', id: 'a:b:c' })]],
    ['an invalid address', [entry(read, { scheme: 'ip', id: 'localhost' })]],
    ['super', [entry(read, root)]],
    ['unknown permissions', [entry(32, ann)]],
    ['half a surrogate pair in a digest', [entry(read, { scheme: 'digest', id: 'a\ud83d:b' })]],
    ['half a surrogate pair in a name', [entry(read, { scheme: 'x509', id: 'CN=\ude80' })]],
  ])('%s is refused', (_, asked) => {
    expect(normalizeAcl(asked, [ann])).toBeUndefined()
  })

  test('sessions that may not change a list see no password hashes', () => {
    expect(maskAcl([entry(read, ann), entry(write, here)])).toEqual([
      entry(read, { scheme: 'digest', id: 'ann:x' }),
      entry(write, here),
    ])
    expect(maskAcl(null)).toEqual(openAcl)
  })
})

describe('addresses', () => {
  test.each([
    ['10.0.0.1', '10.0.0.1', true],
    ['10.0.0.1', '10.0.0.2', false],
    ['10.0.0.0/8', '10.255.1.2', true],
    ['10.0.0.0/8', '11.0.0.0', false],
    ['10.128.0.0/9', '10.129.0.0', true],
    ['10.128.0.0/9', '10.127.0.0', false],
    ['0.0.0.0/0', '1.2.3.4', true],
    ['::1', '0:0:0:0:0:0:0:1', true],
    ['fe80::/10', 'febf::1', true],
    ['fe80::/10', 'fec0::1', false],
    ['::/0', '10.0.0.1', false],
    ['::ffff:10.0.0.1', '::ffff:a00:1', true],
  ])('%s and %s: %s', (pattern, address, matches) => {
    expect(addressesMatch(pattern, address)).toBe(matches)
  })

  test.each(['', '1.2.3', '1.2.3.256', '1.2.3.4/33', '1.2.3.4/', '1.2.3.4/1/2', ':::', '1::2::3'])(
    '%j is not a pattern',
    (pattern) => {
      expect(isAddressPattern(pattern)).toBe(false)
    },
  )

  test.each(['1:2:3:4:5:6:7', '1:2:3:4:5:6:7:8:9', 'g::', '::/129', '1:2:3:4:5:6:7:8::'])(
    '%j is not a pattern either',
    (pattern) => {
      expect(isAddressPattern(pattern)).toBe(false)
    },
  )
})
