/** Members on disk: new fields are only ever added after the others. */
import type { Configuration, Member } from '@conclave/core/internal'
import { readConfiguration } from '@conclave/runtime'
import { describe, expect, test } from 'vitest'
import {
  configurationTuple,
  packTuple,
  storedTuple,
  TupleError,
  unpackTuple,
} from '../../src/codec/tuple.ts'

const address = { host: 'db1', port: 7_001 }
const forms: readonly (readonly [what: string, member: Member, tuple: readonly unknown[]])[] = [
  ['a voter', { id: 1, role: 'voter' }, [1, 1]],
  ['an observer with an address', { id: 2, role: 'observer', address }, [2, 0, 'db1', 7_001]],
  ['a weight', { id: 3, role: 'voter', address, weight: 2 }, [3, 1, 'db1', 7_001, 2, 0]],
  [
    'an address for clients',
    { id: 5, role: 'observer', address, clientAddress: { host: '::1', port: 2_181 } },
    [5, 0, 'db1', 7_001, 0, 0, '::1', 2_181],
  ],
  ['a group', { id: 4, role: 'voter', group: 255 }, [4, 1, null, 0, 0, 255]],
]

const configurationOf = (...members: Member[]): Configuration => {
  return { ensembleId: 7, version: 2, members }
}

describe('a member on disk', () => {
  test.each(forms)('%s is written and read back', (_, member, tuple) => {
    const written = configurationTuple(configurationOf(member))

    expect(written).toEqual([7, 2, [tuple]])
    expect(readConfiguration(unpackTuple('a configuration', packTuple(written)))).toStrictEqual(
      configurationOf(member),
    )
  })

  test('the limits of messages do not apply', () => {
    const member: Member = { id: 1, role: 'voter', address: { host: 'h'.repeat(300), port: 1 } }
    const written = packTuple(configurationTuple(configurationOf(member)))

    expect(readConfiguration(unpackTuple('a configuration', written)).members).toEqual([member])
  })

  test.each<[what: string, tuple: readonly unknown[]]>([
    ['half an address', [1, 1, 'db1']],
    ['a weight without a group', [1, 1, 'db1', 7_001, 2]],
    ['half an address for clients', [1, 1, 'db1', 7_001, 2, 1, 'db1']],
    ['a field too many', [1, 1, 'db1', 7_001, 2, 1, 'db1', 2_181, 1]],
    ['no host where there is no weight', [1, 1, null, 0]],
    ['a port without a host', [1, 1, null, 7_001, 2, 0]],
    ['a weight beyond the largest', [1, 1, null, 0, 65_536, 0]],
    ['a group beyond the largest', [1, 1, null, 0, 1, 256]],
  ])('%s is refused', (_, tuple) => {
    expect(() => readConfiguration(storedTuple([7, 2, [tuple]], 'a configuration'))).toThrow(
      TupleError,
    )
  })
})
