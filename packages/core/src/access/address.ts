/** Parses and matches the ids of the ACL scheme `ip`: IPv4 or IPv6 addresses, or CIDR ranges such as `10.0.0.0/8`. */

/** Returns true for a valid address, alone or followed by `/bits`. */
export function isAddressPattern(pattern: string): boolean {
  return parsePattern(pattern) !== null
}

/** Returns true if an address begins with the bits of a pattern. */
export function addressesMatch(pattern: string, address: string): boolean {
  const parsed = parsePattern(pattern)
  const bytes = parseAddress(address)
  if (parsed === null || bytes?.length !== parsed.bytes.length) return false
  const whole = parsed.bits >> 3
  for (let index = 0; index < whole; index += 1) {
    if (bytes[index] !== parsed.bytes[index]) return false
  }
  const rest = parsed.bits & 7
  if (rest === 0) return true
  const differing = (bytes[whole] ?? 0) ^ (parsed.bytes[whole] ?? 0)
  return differing >> (8 - rest) === 0
}

/** A range of addresses. */
interface Pattern {
  readonly bytes: readonly number[]
  /** The number of leading bits that an address must share. */
  readonly bits: number
}

/**
 * The permissions of many patterns. An address is looked up once per prefix length, of which there
 * are at most 129, instead of being compared with each pattern.
 */
export class AddressPermissions {
  /** By address length in bytes, then by prefix length in bits, then by prefix. */
  readonly #byLength = new Map<number, Map<number, Map<string, number>>>()

  /**
   * Adds permissions for the addresses of a pattern. Ignores an invalid pattern: it matches
   * nothing.
   */
  add(pattern: string, permissions: number): void {
    const parsed = parsePattern(pattern)
    if (parsed === null) return
    const { length } = parsed.bytes
    const byBits = this.#byLength.get(length) ?? new Map<number, Map<string, number>>()
    const byPrefix = byBits.get(parsed.bits) ?? new Map<string, number>()
    const prefix = prefixOf(parsed)
    byPrefix.set(prefix, (byPrefix.get(prefix) ?? 0) | permissions)
    byBits.set(parsed.bits, byPrefix)
    this.#byLength.set(length, byBits)
  }

  /** Returns the permissions that all patterns together give to an address. */
  of(address: string): number {
    const bytes = parseAddress(address)
    if (bytes === null) return 0
    let permissions = 0
    for (const [bits, byPrefix] of this.#byLength.get(bytes.length) ?? []) {
      permissions |= byPrefix.get(prefixOf({ bytes, bits })) ?? 0
    }
    return permissions
  }
}

/** Returns the leading bits as a key. */
function prefixOf({ bytes, bits }: Pattern): string {
  const prefix = bytes.slice(0, bits >> 3)
  const rest = bits & 7
  if (rest > 0) prefix.push((bytes[bits >> 3] ?? 0) >> (8 - rest))
  return prefix.join('.')
}

function parsePattern(pattern: string): Pattern | null {
  const [address = '', given, ...more] = pattern.split('/')
  const bytes = parseAddress(address)
  if (bytes === null || more.length > 0) return null
  const most = 8 * bytes.length
  if (given === undefined) return { bytes, bits: most }
  const bits = Number(given)
  return /^\d{1,3}$/.test(given) && bits <= most ? { bytes, bits } : null
}

/** Returns four or sixteen bytes, or `null` if this is no address. */
function parseAddress(address: string): readonly number[] | null {
  return address.includes(':') ? parseV6(address) : parseV4(address)
}

function parseV4(address: string): readonly number[] | null {
  const parts = address.split('.')
  if (parts.length !== 4) return null
  const bytes = parts.map((part) => (/^\d{1,3}$/.test(part) ? Number(part) : 256))
  return bytes.some((byte) => byte > 255) ? null : bytes
}

const groups = 8

function parseV6(address: string): readonly number[] | null {
  const [head = '', tail, ...more] = address.split('::')
  if (more.length > 0) return null
  const before = parseGroups(head)
  const after = tail === undefined ? [] : parseGroups(tail)
  if (before === null || after === null) return null
  const missing = groups - before.length - after.length
  if (tail === undefined ? missing !== 0 : missing < 1) return null
  const all = [...before, ...new Array<number>(Math.max(0, missing)).fill(0), ...after]
  return all.flatMap((group) => [group >> 8, group & 0xff])
}

/** Parses groups of sixteen bits. The last two may be written as an IPv4 address. */
function parseGroups(text: string): number[] | null {
  if (text === '') return []
  const parts = text.split(':')
  const last = parts.at(-1) ?? ''
  const embedded = last.includes('.') ? parseV4(last) : undefined
  if (embedded === null) return null
  const plain = embedded === undefined ? parts : parts.slice(0, -1)
  const values = plain.map((part) => (/^[0-9a-f]{1,4}$/i.test(part) ? parseInt(part, 16) : -1))
  if (values.includes(-1)) return null
  if (embedded !== undefined) {
    const [a = 0, b = 0, c = 0, d = 0] = embedded
    values.push(a * 256 + b, c * 256 + d)
  }
  return values.length <= groups ? values : null
}
