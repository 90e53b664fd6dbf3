/** Members on the wire: new fields are only ever added after the others. */
import type { Member } from '@conclave/core/internal'
import { readMembers, writeMembers } from '@conclave/runtime'
import { expect, test } from 'vitest'
import { wire, wireTuple } from '../../src/codec/token-reader.ts'

const address = { host: 'db1', port: 7_001 }

test.each<[what: string, member: Member, tuple: readonly unknown[]]>([
  ['a voter', { id: 1, role: 'voter' }, [1, 0]],
  ['an observer with an address', { id: 2, role: 'observer', address }, [2, 1, 'db1', 7_001]],
  ['a weight', { id: 3, role: 'voter', address, weight: 2 }, [3, 0, 'db1', 7_001, 2, 0]],
  ['a group', { id: 4, role: 'voter', group: 255 }, [4, 0, null, 0, 0, 255]],
  [
    'an address for clients',
    { id: 5, role: 'observer', address, clientAddress: { host: '::1', port: 2_181 } },
    [5, 1, 'db1', 7_001, 0, 0, '::1', 2_181],
  ],
])('%s is written and read back', (_, member, tuple) => {
  const written = writeMembers([member], wire)

  expect(written).toEqual([tuple])
  expect(readMembers(wireTuple([written], 'a configuration'))).toStrictEqual([member])
})
