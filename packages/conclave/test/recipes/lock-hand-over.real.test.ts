import { Lock } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'

test.each(['inline', 'worker'] as const)(
  'the next owner does not wait until the last one has queued again in the same session (%s)',
  async (thread) => {
    const dir = await temporaryFolder()
    const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread })
    const session = await peer.session()
    const calls: string[] = []
    const noting = new Proxy(session, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => {
          calls.push(String(name))
          return Reflect.apply(member, target, args) as unknown
        }
      },
    })
    const lock = new Lock(noting, '/a')
    const held = await lock.acquire()
    const next = lock.acquire()
    await expect.poll(() => lock.waiters()).toHaveLength(1)
    calls.length = 0
    await held.release()
    const again = lock.acquire()

    await (await next).release()
    // A read waits for the earlier writes of its session.
    expect(calls.slice(calls.indexOf('delete'), calls.indexOf('create'))).toContain('exists')
    await (await again).release()
  },
)
