/**
 * Tells an application's own sessions from those of ZooKeeper clients, by a prefix of the session password. An
 * application's session ends with its process, while a ZooKeeper client's session can move to another peer. The
 * password carries this flag because the replicated state has no field for it (ADR 0021).
 */

/** The first bytes of the password. The other 12 are random. */
export const applicationMark: readonly number[] = [0x61, 0x70, 0x70, 0x00]

/** Returns true for the password of a session that ends with its process. */
export function isOfApplication(password: Uint8Array): boolean {
  return applicationMark.every((byte, index) => password[index] === byte)
}
