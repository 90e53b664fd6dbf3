/** How messages describe a process of a release that this one does not run beside. */

const oldestRelease = '0.13.0'
const itsCommit = '820ccabc'

export const tooOld = {
  /** Follows a subject, such as "peer 2". */
  fact: `runs a version of Conclave before ${oldestRelease}`,
  remedy: `upgrade it to ${oldestRelease} (commit ${itsCommit}) first, or stop all old processes before you start this version`,
} as const
