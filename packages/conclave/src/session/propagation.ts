/**
 * The two halves of a local read that sees every answered write (C12). The writer answers only once all replicas have
 * received its write, and the reader notices a write that its replica has received but not applied. Neither is public.
 */
export interface Propagation {
  /**
   * Returns true if the session's peer may have received a write of this znode that it has not applied. After `false`,
   * a read that is sent later sees all writes that the peer had received. Never rejects.
   */
  isPending(path: string): boolean | Promise<boolean>
  /**
   * Resolves once all that the session's peer has applied has reached every peer that is in contact with the leader,
   * or after a second. Returns `undefined` if that is already so. Never rejects.
   */
  spread(): Promise<void> | undefined
}
