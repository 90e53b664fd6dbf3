/** The list of pending writes, against a plain model. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { PendingWrites, type PendingWrite } from '../../src/support/calls/pending-writes.ts'

const steps = fc.array(fc.tuple(fc.constantFrom('add', 'end', 'wait'), fc.nat(20)), {
  size: 'medium',
})

test('a wait ends exactly when the writes between its count and its call have ended', async () => {
  const property = fc.property(steps, async (all) => {
    const [list, writes, pending] = [new PendingWrites(), [] as PendingWrite[], new Set<number>()]
    const waits: { needs: number[]; isOver: boolean }[] = []
    for (const [step, pick] of all) {
      const at = pick % (writes.length + 1)
      if (step === 'add') pending.add(writes.push(list.add()) - 1)
      else if (step === 'end') {
        writes[at]?.end()
        pending.delete(at)
      } else {
        const settled = list.settled(at)
        const wait = { needs: [...pending].filter((one) => one >= at), isOver: !settled }
        void settled?.then(() => (wait.isOver = true))
        waits.push(wait)
      }
      await Promise.resolve()
      for (const { needs, isOver } of waits)
        expect(isOver).toBe(!needs.some((one) => pending.has(one)))
    }
  })
  await fc.assert(property, { seed: 1 })
})
