/** The reads of maps and stores. A session answers its other reads in order, so those would wait for a write of another key. */
import type { Consistency, ReadResult } from './znode.ts'

/** Reads that wait neither for the session's own writes, nor for its watch events. The paths must be valid. */
export interface UnorderedReads {
  /** Returns the result of a linearizable `find`, if that is at hand in this thread. */
  known(path: string): { readonly value: ReadResult | undefined } | undefined
  /**
   * Like `Session.find`, but it cannot be cancelled, and never rejects. After `unavailable`, use that method, which waits or
   * says what is wrong. Apache ZooKeeper answers no such reads. `onWait` is called if the read has to ask the leader.
   */
  find(
    path: string,
    read: Consistency,
    onWait?: () => void,
  ): Promise<ReadResult | undefined | 'unavailable'>
}
