/**
 * Checks U1, U8 and U15 of docs/internals/PROTOCOL.md: once an ensemble has written, no earlier one writes, or has a live session that the
 * later one lacks. Such a session could hold a lock beside another owner.
 */
import type { SessionId } from '@conclave/core/internal'
import type { Session } from 'conclave'
import type { Bucket } from '../archive/bucket.ts'
import type { Service } from '../recovery/service.ts'
import { viewOf, type Write } from '../oracle.ts'

export class Warden {
  readonly #service: Service
  readonly #bucket: Bucket
  /** The last write of each session. */
  readonly #holders = new Map<Session, Write>()
  /** When each ensemble has first written. */
  readonly #firstMs = new Map<number, number>()

  /** Extends the hooks that the auditor has set. */
  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
    const { world } = service
    const { onWritten, also } = world.oracle
    world.oracle.onWritten = (write) => {
      if (world.serviceOf(write.replica) !== 'shop') return
      onWritten(write)
      this.#onWritten(write)
    }
    world.oracle.also = () => {
      this.#checkSessions()
      also()
    }
  }

  #onWritten(write: Write): void {
    const { ensembleId, session, sentMs } = write
    this.#holders.set(session, write)
    if (!this.#firstMs.has(ensembleId)) this.#firstMs.set(ensembleId, this.#service.world.nowMs)
    if (this.#successorsOf(ensembleId).some((id) => this.#firstMs.get(id)! < sentMs))
      this.#fail('U1', write, 'writes beside the next owner')
    this.#checkSessions()
  }

  #checkSessions(): void {
    if (this.#firstMs.size === 1) return
    for (const [session, write] of this.#holders) {
      if (write.replica.isPaused || session.state !== 'connected') continue
      const successors = this.#successorsOf(write.ensembleId)
      for (const { replica } of this.#service.running) {
        if (!replica.isReady || !successors.includes(viewOf(replica).ensembleId)) continue
        if (
          replica.inside.started.core.replica.sessions.has(
            Number.parseInt(session.id, 16) as SessionId,
          )
        )
          this.#service.world.covered.push('a live session that the successor keeps')
        else this.#fail('U15', write, 'has a live session that the next owner lacks')
      }
    }
  }

  /** Returns the later owners that have written. */
  #successorsOf(ensembleId: number): number[] {
    const { database, head } = this.#bucket
    // A database forgets owners.
    const lineage = database ? [...this.#firstMs.keys()] : (head?.lineage ?? [])
    return lineage
      .slice(lineage.indexOf(ensembleId) + 1)
      .filter((id) => id !== ensembleId && this.#firstMs.has(id))
  }

  #fail(invariant: string, { replica }: Write, what: string): void {
    const { world, referee } = this.#service
    referee.fail(`${invariant}: ${world.nameOf(replica)} ${what}`)
  }
}
