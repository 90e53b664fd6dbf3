/**
 * `npm run suite -- listed [--short] [--part N/M] [names]`: the faults that an ensemble of real processes must
 * survive.
 */
import { blockedOwner } from './blocked-owner.ts'
import { cutOffOwners } from './cut-off-owners.ts'
import { expiringKeys } from './expiring-keys.ts'
import { jobRetries } from './job-retries.ts'
import { largeValue, largeValueOnApache } from './large-value.ts'
import { partitions } from './partitions.ts'
import { pm2 } from './pm2.ts'
import * as programs from './programs.ts'
import { reconfiguration } from './reconfiguration.ts'
import { rollingRestarts } from './rolling-restarts.ts'
import { Runner } from './harness/runner.ts'
import { schedule } from './schedule.ts'
import { sharedMonitoring } from './shared-monitoring.ts'
import { socketIo } from './socket-io.ts'
import { statefulSet } from './stateful-set.ts'
import { takeover } from './takeover.ts'
import { topicFlood } from './topic-flood.ts'
import { rollback, upgrade } from './upgrade.ts'
import { zooKeeperImport } from './zookeeper-import.ts'

const all: Readonly<Record<string, programs.Program>> = {
  'leader-kills': programs.leaderKills,
  'ensemble-kills': programs.ensembleKills,
  'damaged-log': programs.damagedLog,
  'damaged-snapshot': programs.damagedSnapshot,
  'torn-log': programs.tornLog,
  'emptied-directory': programs.emptiedDirectory,
  'stopped-follower': programs.stoppedFollower,
  takeover,
  reconfiguration,
  upgrade,
  rollback,
  'rolling-restarts': rollingRestarts,
  'stateful-set': statefulSet,
  pm2,
  'shared-monitoring': sharedMonitoring,
  schedule,
  'job-retries': jobRetries,
  'blocked-owner': blockedOwner,
  'cut-off-owners': cutOffOwners,
  partitions,
  'large-value': largeValue,
  'large-value-apache': largeValueOnApache,
  'expiring-keys': expiringKeys,
  'socket-io': socketIo,
  'topic-flood': topicFlood,
  import: zooKeeperImport,
}
const runner = new Runner(all, programs.fullExtent, programs.shortExtent)
/** Only in full runs, because they take a minute or more. The test files have the same cases in one process. */
const longOnly = [
  'cut-off-owners',
  'expiring-keys',
  'import',
  'job-retries',
  'large-value',
  'large-value-apache',
  'pm2',
  'reconfiguration',
  'rollback',
  'schedule',
  'shared-monitoring',
  'socket-io',
  'stateful-set',
  'topic-flood',
]
/** The same for those whose event a short run has anyway: in `npm run suite -- faults`, in the crash states, or in `upgrade`. */
const repeating = [
  'damaged-log',
  'ensemble-kills',
  'rolling-restarts',
  'stopped-follower',
  'torn-log',
]
const leftOut = runner.isShort ? [...longOnly, ...repeating] : []
const usual = Object.keys(all).filter((name) => !leftOut.includes(name))
// The short form has no limits for times, so its programs can share the machine.
await runner.run(runner.named.length > 0 ? runner.named : usual, runner.isShort ? 2 : 1)
runner.finish()
// Sessions of a ZooKeeper that was killed would look for it until their timeout of an hour.
process.exit()
