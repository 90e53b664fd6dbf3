/** The copies of the sessions that a process has read or saved. */
import { expect, test, vi } from 'vitest'
import { SessionCopies, type Copy } from '../src/sessions/session-copies.ts'
import { digestOf } from '../src/sessions/session-format.ts'

test('a removal by digest drops its copy without going through the others', () => {
  const copies = new SessionCopies()
  const copy = { text: '{}' } as Copy
  for (const id of ['ada', 'bob', 'ada']) copies.set(id, copy)
  const keys = vi.spyOn(Map.prototype, 'keys')
  copies.remove(digestOf('ada'))
  const searchCount = keys.mock.calls.length
  keys.mockRestore()

  expect([copies.get('ada'), copies.get('bob'), searchCount]).toEqual([undefined, copy, 0])
})
