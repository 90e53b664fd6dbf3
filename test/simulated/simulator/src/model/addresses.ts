/** Matches IP addresses against `ip` ACL entries for the reference model, by comparing strings of binary digits. */

/** Returns true for an IPv4 or IPv6 address with an optional prefix length, such as `10.0.0.0/8`. */
export function isAddressPattern(pattern: string): boolean {
  return prefixOf(pattern) !== null
}

/** True if the address is within the range of the pattern. */
export function isInRange(address: string, pattern: string): boolean {
  const [prefix, bits] = [prefixOf(pattern), bitsOf(address)]
  if (prefix === null || bits === null) return false
  return prefix.addressBits === bits.length && bits.startsWith(prefix.bits)
}

interface Prefix {
  readonly bits: string
  /** The length of an address of this family, in bits. */
  readonly addressBits: number
}

function prefixOf(pattern: string): Prefix | null {
  const [address = '', length, ...more] = pattern.split('/')
  const bits = bitsOf(address)
  if (bits === null || more.length > 0) return null
  if (length === undefined) return { bits, addressBits: bits.length }
  if (!/^\d+$/.test(length) || Number(length) > bits.length) return null
  return { bits: bits.slice(0, Number(length)), addressBits: bits.length }
}

/** Returns the 32 or 128 bits of an address, or `null` if it is not an address. */
function bitsOf(address: string): string | null {
  if (!address.includes(':')) return bitsOfBytes(address)
  const halves = address.split('::').map((half) => (half === '' ? '' : bitsOfGroups(half)))
  const [head, tail, ...more] = halves
  if (head === undefined || head === null || tail === null || more.length > 0) return null
  if (tail === undefined) return head.length === 128 ? head : null
  const zeros = 128 - head.length - tail.length
  return zeros < 16 ? null : head + '0'.repeat(zeros) + tail
}

function bitsOfBytes(address: string): string | null {
  const parts = address.split('.')
  const isByte = (part: string): boolean => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256
  if (parts.length !== 4 || !parts.every(isByte)) return null
  return parts.map((part) => Number(part).toString(2).padStart(8, '0')).join('')
}

/** Returns the bits of some groups of an IPv6 address. The last two groups may have the form of IPv4. */
function bitsOfGroups(text: string): string | null {
  const groups = text.split(':')
  const bits = groups.map((group, index) => {
    if (index === groups.length - 1 && group.includes('.')) return bitsOfBytes(group)
    return /^[0-9a-f]{1,4}$/i.test(group) ? parseInt(group, 16).toString(2).padStart(16, '0') : null
  })
  return bits.includes(null) ? null : bits.join('')
}
