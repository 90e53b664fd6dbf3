/** What a save of a web session waits for during an upgrade, so that the local reads in processes of 0.10.0 see it. */
export interface Propagation {
  /**
   * Resolves once all that the session's peer has applied has reached every peer of 0.10.0 that is in contact with the
   * leader, or after a second. Returns `undefined` if that is already so. Never rejects.
   */
  spread(): Promise<void> | undefined
}
