import { afterEach, expect, test, vi } from 'vitest'

/** Signals of a test environment such as jsdom, which are no targets of Node's own events. */
class ForeignSignal {
  readonly listeners: (() => void)[] = []
  isAborted = false
  reason: unknown

  get aborted(): boolean {
    return this.isAborted
  }

  addEventListener(_: string, listener: () => void): void {
    this.listeners.push(listener)
  }

  removeEventListener(): void {
    this.listeners.length = 0
  }
}

class ForeignController {
  readonly signal = new ForeignSignal()

  abort(reason: unknown): void {
    this.signal.isAborted = true
    this.signal.reason = reason
    for (const listener of [...this.signal.listeners]) listener()
  }
}

afterEach(() => {
  vi.unstubAllGlobals()
  // The modules have taken the replaced classes, and later test files would get these modules.
  vi.resetModules()
})

test('a signal follows another one where a test environment has replaced their classes', async () => {
  vi.stubGlobal('AbortController', ForeignController)
  vi.stubGlobal('AbortSignal', ForeignSignal)
  vi.resetModules()
  const { link } = await import('../../src/support/abort-signals.ts')
  const source = new AbortController()
  const { signal } = link(source.signal)
  source.abort('over')

  expect([signal.aborted, signal.reason]).toEqual([true, 'over'])
})
