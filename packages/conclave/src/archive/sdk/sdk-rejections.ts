/**
 * Keeps a peer's thread alive when an SDK leaves a rejection unhandled, as some versions do when they renew credentials
 * in the background. The next request reports that failure. The application's thread has its own policy.
 */
import process from 'node:process'
import { workerData } from 'node:worker_threads'
import { textPropertyOf } from '@conclave/core/internal'

const sdkFrame =
  /^\s+at .*node_modules[\\/](@aws-sdk|@smithy|@azure|google-auth-library|gaxios|gcp-metadata)[\\/]/m

/** Does nothing outside a peer's thread. Any other rejection still ends that thread. */
export function tolerateSdkRejections(): void {
  if (workerData !== 'peer' && workerData !== 'spare') return
  process.off('unhandledRejection', onRejection).on('unhandledRejection', onRejection)
}

function onRejection(reason: unknown): void {
  // AWS' SDK adds `$metadata` to the errors of the network, whose stacks have only frames of Node.
  const isOfSdk =
    sdkFrame.test(textPropertyOf(reason, 'stack') ?? '') || '$metadata' in Object(reason)
  if (!isOfSdk && process.listenerCount('unhandledRejection') === 1) throw reason
}
