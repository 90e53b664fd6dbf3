/**
 * Derives the frame size limits of peer links and client ports from a peer's `limits`. If a user allows larger writes,
 * the frame limits must grow too, because an oversized frame closes its connection.
 */
import { defaultLimits, type Limits } from '@conclave/core/internal'
import { defaultTransportLimits, type TransportLimits } from '@conclave/net'
import { defaultEndpointLimits, type EndpointLimits } from '@conclave/zookeeper'

/** The largest write that peers send to each other. It must fit into a snapshot record, of at most 64 MiB. */
const maxSentBytes = 32 * 1024 * 1024

/** Path, ACL and header of a request, besides its data. */
const requestSlackBytes = 64 * 1024

/** Caps the size of writes at `maxSentBytes`, for a peer that replicates to others. */
export function sendableLimitsOf(limits: Limits): Limits {
  return {
    ...limits,
    maxDataBytes: Math.min(limits.maxDataBytes, maxSentBytes),
    maxTxnBytes: Math.min(limits.maxTxnBytes, maxSentBytes),
    maxPageBytes: Math.min(limits.maxPageBytes, maxSentBytes),
  }
}

/** Returns the limits of the links between peers. They grow with the largest write or page. */
export function linkLimitsOf({ maxTxnBytes, maxPageBytes }: Limits): Partial<TransportLimits> {
  const growth = Math.max(1, Math.max(maxTxnBytes, maxPageBytes) / defaultLimits.maxTxnBytes)
  const grown = (bytes: number): number => Math.ceil(bytes * growth)
  return {
    maxControlBytes: grown(defaultTransportLimits.maxControlBytes),
    maxPageBytes: grown(defaultTransportLimits.maxPageBytes),
    maxDataQueueBytes: grown(defaultTransportLimits.maxDataQueueBytes),
  }
}

/** Returns the limits of a client port. Like `jute.maxbuffer`, its frames grow with `maxDataBytes`. */
export function clientLimitsOf({ maxDataBytes }: Limits): EndpointLimits {
  if (maxDataBytes <= defaultLimits.maxDataBytes) return defaultEndpointLimits
  const maxFrameBytes = maxDataBytes + requestSlackBytes
  const maxUnwrittenBytes = Math.max(defaultEndpointLimits.maxUnwrittenBytes, 2 * maxFrameBytes)
  return { ...defaultEndpointLimits, maxFrameBytes, maxUnwrittenBytes }
}
