/** Which refused links a replica reports. */
import { expect, test } from 'vitest'
import { RefusedLinks } from '../../src/peer/refused-links.ts'

test('a newcomer does not report a link for the number that it has not learned yet', () => {
  const reason = 'peer 1 takes us for peer 4'
  const refusal = { code: 'WRONG_PEER', by: 'us', peer: 1, address: 'a:7000', reason } as const
  const links = new RefusedLinks()

  links.note(refusal, 0)
  expect(links.reasons(() => false)).toEqual([])
  links.note(refusal, 5)
  expect(links.reasons(() => false)).toEqual([reason])
})
