import { connect, open } from 'conclave'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, openPeer, temporaryFolder } from './workspace.ts'

/** Awaits a call in a function with a known name, and returns the stack of its error. */
async function theCaller(call: () => Promise<unknown>): Promise<string | undefined> {
  try {
    await call()
  } catch (error) {
    return (error as Error).stack
  }
  return 'no error'
}

const callerFrame = /at (async )?theCaller \(.*caller-stack\.real\.test\.ts:\d+/

test.each(['worker', 'inline', 'connect'] as const)(
  'the stack of a rejected call shows who has awaited it (%s)',
  async (kind) => {
    const dir = await temporaryFolder()
    const thread = kind === 'worker' ? kind : 'inline'
    const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread })
    const session = await (kind === 'connect' ? connect(`unix:${dir}`) : peer.session())
    const app = await join(async () => session, '/app')
    onTestFinished(() => app.close())
    await using held = await app.acquire('taken')
    const calls = [
      () => session.get('/nope'),
      () => session.set('/nope', 'x'),
      () => session.txn().check(held.proof.path, 7).commit(),
      () => app.lock('taken', () => undefined, { timeoutMs: 1 }),
      () => app.acquire('taken', { timeoutMs: 1 }),
      () => open({ id: 1, dir, ensemble: 'standalone', thread }),
    ]

    for (const call of calls) expect(await theCaller(call), String(call)).toMatch(callerFrame)
  },
)

test('the stack of a wait that times out shows who has awaited it', async () => {
  const ports = await freePorts(3)
  const ensemble = ports.map((port, index) => ({ id: index + 1, host: '127.0.0.1', port }))
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble })
  const calls = [
    () => peer.ready({ timeoutMs: 1 }),
    () => peer.session({ timeoutMs: 1 }),
    () => join(peer, '/app', { timeoutMs: 1 }),
    () => connect(`zk://127.0.0.1:${ports[2]}`, { timeoutMs: 1 }),
  ]

  for (const call of calls) expect(await theCaller(call), String(call)).toMatch(callerFrame)
})
