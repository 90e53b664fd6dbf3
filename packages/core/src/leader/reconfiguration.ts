/**
 * Decides whether the members of the ensemble may change. Only one change may be under way. If the request
 * names a version, it must be the current one. And a quorum of the new voters must already be synced:
 * otherwise the new configuration could not commit its own txn. The checks run in ZooKeeper's order.
 *
 * When the new configuration takes effect is decided in ensemble/configurations.ts.
 */
import { flawOf, isBound, type Configuration, type Member } from '../ensemble/configuration.ts'
import type { ErrorCode } from '../errors.ts'
import { anyVersion, type Reconfiguration } from '../state/request.ts'

/** The state that a change is checked against. */
export interface ReconfigurationFacts {
  /** The last applied configuration. */
  readonly current: Configuration
  /** True while an earlier change is proposed and not applied. */
  readonly isUnderWay: boolean
  readonly hasSyncedQuorum: (members: readonly Member[]) => boolean
  /** True if the caller may write to `/zookeeper/config`. */
  readonly mayWrite: boolean
}

/** Returns the new configuration, or the error code of the refusal. */
export function validateReconfiguration(
  { members, version }: Reconfiguration,
  { current, isUnderWay, hasSyncedQuorum, mayWrite }: ReconfigurationFacts,
): Configuration | ErrorCode {
  if (isUnderWay) return 'RECONFIG_IN_PROGRESS'
  if (version !== anyVersion && version !== current.version) return 'BAD_VERSION'
  // With discovery, the leader manages the members itself, so manual changes are refused.
  if (flawOf(members) !== null || isBound(current)) return 'BAD_ARGUMENT'
  if (!hasSyncedQuorum(members)) return 'NEW_CONFIG_NO_QUORUM'
  if (!mayWrite) return 'NO_AUTH'
  return {
    ensembleId: current.ensembleId,
    version: current.version + 1,
    members: [...members].sort((a, b) => a.id - b.id),
  }
}
