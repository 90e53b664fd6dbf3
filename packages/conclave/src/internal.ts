/**
 * What the command line needs beside the public entries. The installed package does not export this entry, so its names
 * can change with any release.
 */
export {
  attachedTailTable,
  attachTailTable,
  countQueues,
  encodeName,
  findWorkflow,
  followTopic,
  jobCondition,
  openMap,
  openQueue,
  queueConditions,
  readQueueSettings,
  surveyQueue,
  troubledFirst,
  type WorkflowCall,
} from '@conclave/recipes'
export { fourLetterWords, parseServer, type ServerLine } from '@conclave/zookeeper'
export { checkMailbox } from './admin/backup/check-mailbox.ts'
export {
  inspectService,
  type ServiceInfo,
  type ServiceReplica,
} from './admin/backup/inspect-service.ts'
export { refuseOmitted } from './admin/backup/omitted-jobs.ts'
export { pruneTails } from './admin/backup/prune-tails.ts'
export { checkTails } from './admin/backup/stored-tails.ts'
export { openForeignJobs } from './admin/foreign-jobs.ts'
export { connectToPeer } from './http/admin-connection.ts'
export { showsProxy } from './http/local-request.ts'
export { openDirectChannels } from './join/direct-channels.ts'
export { awaitStoppingClients } from './join/owned-peer.ts'
