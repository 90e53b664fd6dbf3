import { BlockList, isIP } from 'node:net'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isAddressPattern, isInRange } from '../../src/model/addresses.ts'

const address = fc.oneof(
  fc.ipV4(),
  fc.ipV6(),
  fc.constantFrom(
    '10.0.0.1',
    '10.0.1.1',
    '2001:db8::1',
    '2001:db9::1',
    '::',
    '::1',
    '1::',
    '::1.2.3.4',
  ),
  fc.constantFrom(
    '',
    '10.0.0',
    '300.0.0.1',
    '2001:db8',
    '1::2::3',
    ':::',
    '1:2:3:4:5:6:7:8:9',
    'x',
  ),
)

test('addresses and ranges are those of Node’s BlockList', async () => {
  await fc.assert(
    fc.property(address, address, fc.nat(130), (one, range, bits) => {
      const length = { 0: -1, 4: 32, 6: 128 }[isIP(range)] ?? -1
      expect(isAddressPattern(range)).toBe(length >= 0)
      expect(isAddressPattern(`${range}/${bits}`)).toBe(bits <= length)
      if (bits > length || bits === 0 || isIP(one) !== isIP(range)) return
      const family = length === 32 ? 'ipv4' : 'ipv6'
      const list = new BlockList()
      list.addSubnet(range, bits, family)
      expect(isInRange(one, `${range}/${bits}`)).toBe(list.check(one, family))
    }),
    { numRuns: 2_000 },
  )
})

test('an address is in the range of all addresses of its family', () => {
  expect(isInRange('10.0.0.1', '0.0.0.0/0')).toBe(true)
  expect(isInRange('::1', '0.0.0.0/0')).toBe(false)
})
