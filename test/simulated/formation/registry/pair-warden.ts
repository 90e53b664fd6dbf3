/** Checks U12 of docs/internals/PROTOCOL.md: a version has one holder of the casting vote, and the loser's sessions end first. */
import type { Head, SessionId } from '@conclave/core/internal'
import type { Session } from 'conclave'
import type { Bucket } from '../archive/bucket.ts'
import { isClosing } from '../recovery/referee.ts'
import type { Service } from '../recovery/service.ts'
import { viewOf, type Write } from '../oracle.ts'

export class PairWarden {
  /** Is called if a head that was set back gives a vote again. Default: that fails the run. */
  onSecondVote: (() => void) | undefined
  readonly #service: Service
  /** The holder for each head's nonce and version. */
  readonly #holders = new Map<string, string>()
  /** The last write of each session that has not ended. */
  readonly #sessions = new Map<Session, Write>()

  /** Extends the hooks that others have set. */
  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    const { oracle } = service.world
    const [{ onHead }, { onWritten, also }] = [bucket, oracle]
    bucket.onHead = (head, before, pod) => {
      onHead(head, before, pod)
      this.#onHead(head, before)
    }
    oracle.onWritten = (write) => {
      onWritten(write)
      this.#sessions.set(write.session, write)
    }
    oracle.also = () => {
      if (!oracle.isForked) this.#checkSessions()
      also()
    }
  }

  #onHead({ pairing }: Head, before: Head | null): void {
    const { world, referee } = this.#service
    const { vote, nonce, alias } = pairing ?? {}
    if (alias !== undefined && before?.pairing?.alias === undefined) world.covered.push('an alias')
    if (vote === undefined || JSON.stringify(vote) === JSON.stringify(before?.pairing?.vote)) return
    world.note(`the casting vote: ${JSON.stringify(vote)}`)
    world.covered.push(vote.from < vote.upTo ? 'a casting vote for two versions' : 'a casting vote')
    for (let version = vote.from; version <= vote.upTo; version += 1) {
      const key = `${nonce} ${version}`
      const isSecond = (this.#holders.get(key) ?? vote.directoryId) !== vote.directoryId
      this.#holders.set(key, vote.directoryId)
      if (isSecond && this.onSecondVote !== undefined) this.onSecondVote()
      else if (isSecond) referee.fail(`U12: version ${version} has two holders of the casting vote`)
    }
  }

  #checkSessions(): void {
    const { world, referee } = this.#service
    const { leader } = world
    if (leader === undefined) return
    const { ensembleId, lastApplied } = viewOf(leader)
    for (const [session, write] of this.#sessions) {
      if (session.state === 'closed' || session.state === 'expired') this.#sessions.delete(session)
      if (session.state !== 'connected' || write.replica.isPaused) continue
      const isKnown = write.ensembleId === ensembleId && write.zxid <= lastApplied
      if (
        isKnown &&
        !leader.knows(Number.parseInt(session.id, 16) as SessionId) &&
        !isClosing(write)
      )
        referee.fail(`U12: ${world.nameOf(write.replica)} relies on a session that has expired`)
    }
  }
}
