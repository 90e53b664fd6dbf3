/** Three services on this machine, each with an embedded peer: see service-peer.ts. */
import type { OpenOptions } from 'conclave'
import type { Ensemble } from '../test/support/processes/ensemble.ts'
import { startPeers } from './processes.ts'
import type { Nuisance, ServiceRequest, ServiceStatus, WriteResult } from './service-peer.ts'

export type Services = Ensemble<ServiceRequest>

export function startServices(options: Partial<OpenOptions>): Promise<Services> {
  return startPeers<ServiceRequest>('service-peer.ts', options)
}

/** Returns the role and epoch of each peer, in the order of their ids. */
export function statusesOf({ members }: Services): Promise<readonly ServiceStatus[]> {
  return Promise.all(members.map((member) => member.ask<ServiceStatus>({ type: 'status' })))
}

/** Writes from all three, while the application at index `victim` disturbs its own process. */
export function write(
  { members }: Services,
  seconds: number,
  victim: number,
  nuisance: Nuisance,
  sessionTimeoutMs = 10_000,
): Promise<readonly WriteResult[]> {
  return Promise.all(
    members.map((member, index) =>
      member.ask<WriteResult>({
        type: 'write',
        seconds,
        sessionTimeoutMs,
        nuisance: index === victim ? nuisance : { type: 'none' },
      }),
    ),
  )
}
