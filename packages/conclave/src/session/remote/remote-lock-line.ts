/** A remote session's way to the lock table. */
import type { LockBatch, LockLine, LockListener } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { Client } from '@conclave/zookeeper'
import type { InOrder } from './in-order.ts'

export interface RemoteLockParts {
  readonly client: Client
  readonly order: InOrder
  readonly clock: Clock
  readonly root: string
  readonly leaseMs: () => number
  /** Is answered after all earlier requests, also those that their callers have cancelled. */
  readonly sync: () => Promise<unknown>
  readonly expire: (message: string) => void
}

export class RemoteLockLine implements LockLine {
  readonly clock: Clock
  readonly root: string
  readonly expire: (message: string) => void
  readonly #parts: RemoteLockParts

  constructor(parts: RemoteLockParts) {
    this.clock = parts.clock
    this.root = parts.root
    this.expire = parts.expire
    this.#parts = parts
  }

  get leaseMs(): number {
    return this.#parts.leaseMs()
  }

  get writeCount(): number {
    return this.#parts.client.writeCount
  }

  listen(listener: LockListener): void {
    const { client, order } = this.#parts
    client.locks.listener = {
      onConnected: () => order.run(() => listener.onConnected()),
      onNotices: (notices) => order.run(() => listener.onNotices(notices)),
    }
  }

  send(batch: LockBatch): void {
    this.#parts.client.locks.send(batch)
  }

  settleWrites(): Promise<unknown> | undefined {
    return this.#parts.client.mayHaveOpenWrites ? this.#parts.sync() : undefined
  }
}
