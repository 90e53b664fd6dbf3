/** Utilities that the packages outside the pure core share: clocks, abort signals, option checks and decoding. */
export { createAskingController, createController, onAbort } from './abort-signals.ts'
export { outsideOfBundle } from './bundle-advice.ts'
export { withCaller } from './caller-stack.ts'
export {
  afterAbout,
  alignClock,
  machineClock,
  realClock,
  shareWakeUp,
  sleptMs,
  type Clock,
  type CancelTimer,
} from './clock.ts'
export {
  readAddress,
  readConfiguration,
  readConfigurationOrNull,
  readMembers,
  writeConfiguration,
  writeMembers,
} from './configuration-tuple.ts'
export {
  containerMemory,
  declareMemoryLimit,
  processMemory,
  sharedMemory,
  type ContainerMemory,
  type SharedMemory,
} from './container-memory.ts'
export {
  badOption,
  badSecretOption,
  callKeys,
  checkCall,
  checkCallOptions,
  checkOptions,
  classOf,
  durationOption,
  flagOption,
  hostOption,
  integerOption,
  isOwner,
  isRecord,
  isSignal,
  portOption,
  readKeys,
  refuseUnknownKeys,
  requireBag,
  wholeMs,
  wordOption,
  type Bag,
} from './option-checks.ts'
export { epochMsOf, isPointInTime, type PointInTime } from './points-in-time.ts'
export { editDistance } from './edit-distance.ts'
export { freeBuffer } from './free-buffer.ts'
export { MessagePackReader } from './message-pack-reader.ts'
export {
  beginCall,
  forgetTimer,
  holdProcess,
  isOwnHandle,
  letGoOfProcess,
  ownHandle,
  ownTimer,
  takeHoldOfProcess,
} from './process-hold.ts'
export {
  nextMicrotask,
  nextTick,
  nextTurn,
  sleep,
  startImmediate,
  startTimeout,
} from './real-timers.ts'
export { routeName, Routes, type Route } from './routes.ts'
export { shortAscii } from './short-ascii.ts'
export {
  briefStepMs,
  defaultDrainMs,
  defaultGraceMs,
  defaultWorkMs,
  keepVoteMs,
  retireMs,
  planPeerClose,
  planPeerStep,
  planShutdown,
  voterWorkMs,
  type Schedule,
  type ShutdownFacts,
} from './shutdown-schedule.ts'
export { tooOld } from './too-old.ts'
export { Tuple, type TupleFormat } from './tuple.ts'
export { deduplicationKey, warn, warnAtExit, warnInTest } from './warning.ts'
export { divideTimeout } from './time-limits.ts'
