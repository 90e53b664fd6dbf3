/** The way to the lock table for a session that a peer in this process hosts. */
import {
  anyVersion,
  leaseFraction,
  type LockBatch,
  type LockLine,
  type LockListener,
  type SessionId,
  type WriteRequest,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { SessionHost } from './session-host.ts'
import type { UnansweredCalls } from './unanswered-calls.ts'

export interface LocalLockParts {
  readonly host: SessionHost
  readonly session: SessionId
  readonly timeoutMs: number
  readonly calls: UnansweredCalls
  readonly write: (request: WriteRequest) => Promise<unknown>
  readonly expire: (message: string) => void
}

const emptyWrite: WriteRequest = {
  type: 'transaction',
  operations: [{ type: 'check', path: '/', version: anyVersion }],
}

export class LocalLockLine implements LockLine {
  readonly clock: Clock
  readonly root = ''
  readonly leaseMs: number
  readonly expire: (message: string) => void
  listener: LockListener | undefined
  readonly #parts: LocalLockParts

  constructor(parts: LocalLockParts) {
    this.clock = parts.host.clock
    this.leaseMs = leaseFraction * parts.timeoutMs
    this.expire = parts.expire
    this.#parts = parts
  }

  get writeCount(): number {
    return this.#parts.calls.writeCount
  }

  listen(listener: LockListener): void {
    this.listener = listener
  }

  send(batch: LockBatch): void {
    this.#parts.host.submit({ type: 'lock-batch-received', session: this.#parts.session, batch })
  }

  settleWrites(): Promise<unknown> | undefined {
    const { calls } = this.#parts
    return calls.hasWrites || calls.hasUnknownWrites ? this.#settleWrites() : undefined
  }

  async #settleWrites(): Promise<void> {
    const { calls, write } = this.#parts
    await new Promise<void>((resolve) => void calls.afterWrites(resolve))
    // A cancelled write gets no answer, but a later write is answered only after it.
    if (!calls.hasUnknownWrites) return
    await write(emptyWrite).catch((error: unknown) => {
      if (calls.hasUnknownWrites) throw error
    })
  }
}
