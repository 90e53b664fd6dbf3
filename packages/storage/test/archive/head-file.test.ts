import type { Head } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { decodeHead, encodeHead } from '../../src/archive/head-file.ts'

const head: Head = {
  ...{ service: 1, name: null, generation: 1, counter: 1, lineage: [7], epoch: 2, claimant: 0 },
  ...{ sessionMs: 0, isClosed: false, chain: null, uploader: 0 },
}
const vote = { headId: 'n@o', from: 3, upTo: 4, directoryId: 'd' }
const pairing = { ensembleId: 7, nonce: 9, vote, alias: { origin: 'a1', version: 3 } }

test('a head keeps the casting vote', () => {
  expect(decodeHead(encodeHead({ ...head, pairing }), '1')).toEqual({ ...head, pairing })
})

test.each([
  { vote: { ...vote, upTo: '4' } },
  { vote: null },
  { alias: { origin: 'a] b', version: 3 } },
])('U13: a head loses its nonce with a malformed %j, so that it gives no second vote', (flaw) => {
  const bytes = encodeHead({ ...head, pairing: { ...pairing, ...flaw } } as Head)

  expect(decodeHead(bytes, '1')).toEqual(head)
})
