/** Warnings of Node for emitters with many listeners. */
import { expect, onTestFinished, test } from 'vitest'
import { createEmitter } from '../../src/platform/emitter.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

function leakWarnings(): Error[] {
  const warnings: Error[] = []
  const onWarning = (warning: Error): void => {
    if (warning.name === 'MaxListenersExceededWarning') warnings.push(warning)
  }
  process.on('warning', onWarning)
  onTestFinished(() => void process.off('warning', onWarning))
  return warnings
}

/** Resolves after Node has reported the warnings of this turn. */
function warned(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(resolve)
  })
}

test.each(['worker', 'inline'] as const)(
  'a session and a peer (thread: %s) take a dozen listeners without a warning',
  async (thread) => {
    const warnings = leakWarnings()
    const dir = await temporaryFolder()
    const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread })
    await peer.ready({ timeoutMs: 60_000 })
    const session = await peer.session()

    for (let count = 0; count < 12; count += 1) {
      peer.on('role', () => undefined)
      session.on('state', () => undefined)
    }
    await warned()

    expect(warnings).toEqual([])
  },
)

test('an emitter with a listener per request is still reported as a leak', async () => {
  const warnings = leakWarnings()
  const emitter = createEmitter<{ state: [] }>()

  for (let count = 0; count <= 1_000; count += 1) emitter.on('state', () => undefined)
  await warned()

  expect(warnings).toHaveLength(1)
})
