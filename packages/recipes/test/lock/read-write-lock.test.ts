import { ReadWriteLock, type HeldLock, type LockSide } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionsOf } from '../sessions-of.ts'

describe('ReadWriteLock', () => {
  test('readers share it, a writer has it alone, and no reader overtakes a writer', async () => {
    await using group = await ensemble()
    const [a, b, c] = (await sessionsOf(group)).map((one) => new ReadWriteLock(one, '/rw'))
    const owners = new Map<string, HeldLock>()
    const ask = async (name: string, side: LockSide | undefined): Promise<void> => {
      void side?.acquire().then((held) => owners.set(name, held))
      await group.advance(20)
    }
    await ask('r1', a?.read)
    await ask('r2', b?.read)
    await ask('w1', c?.write)
    await ask('r3', a?.read)
    expect([...owners.keys()]).toEqual(['r1', 'r2'])
    await owners.get('r1')?.release()
    await group.advance(20)
    expect(owners.size).toBe(2)
    await owners.get('r2')?.release()
    await group.advance(20)
    expect([...owners.keys()]).toEqual(['r1', 'r2', 'w1'])
    expect(await b?.read.tryAcquire()).toBeUndefined()
    await owners.get('w1')?.release()
    await group.advance(20)

    expect([...owners.keys()]).toEqual(['r1', 'r2', 'w1', 'r3'])
  })
})
