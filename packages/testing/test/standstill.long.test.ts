/** A call can be aborted after virtual time has stopped for lack of progress. */
import type { Call, Peer, Session } from 'conclave'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { nextTestWarning } from './next-warning.ts'

const calls: Record<string, (call: Call, session: Session, peer: Peer) => Promise<unknown>> = {
  create: (call, session) => session.create('/a', '', call),
  scan: (call, session) => session.scan('/', { ...call, read: 'linearizable' }).next(),
  session: (call, _, peer) => peer.session(call),
}

test.each(Object.entries(calls))(
  '%s rejects if it is aborted while time stands still',
  async (_, start) => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    group.crash(2)
    group.crash(3)
    const controller = new AbortController()
    const waiting = start({ signal: controller.signal }, session, group.peer(1))
    expect(String(await nextTestWarning())).toContain('time stands still')

    controller.abort()

    await expect(waiting).rejects.toMatchObject({ code: 'ABORTED' })
  },
)
