import { expect, test } from 'vitest'
import { sessionText } from '../../src/histories/committed-order.ts'
import { checkReplay } from '../../src/histories/replay.ts'
import { Service } from './service.ts'
import { Story } from '../../../../../packages/sim/test/histories/synthetic.ts'

test('C1: close succeeds if the session expires first, but not if the session stays open', () => {
  const service = new Service()
  const session = service.openSession()
  const goesOn = [...service.log]
  service.expire(session)
  const { entries } = new Story().ok(sessionText(session), [0, 9], { type: 'close-session' })

  expect(checkReplay(entries, service.log).problems).toEqual([])
  expect(checkReplay(entries, goesOn).problems).toMatchObject([{ rule: 'C1' }])
})
