/** A plain session of a client, without recipes. */
import type { Session } from '@conclave/core'
import { requireBag } from '@conclave/runtime'
import { attachTails } from '../archive/postgres/tail/tail-table.ts'
import type { ConnectOptions } from '../session/remote/connect-options.ts'
import { loadService, type ServiceOptions } from './client-options.ts'

/**
 * Opens a session on the replicas of a service, without becoming one. The session
 * continues while the replicas are replaced. Waits while none runs, and rejects with `AUTH_FAILED` if they refuse the
 * secret or the certificate.
 */
export async function connectToService(
  service: ServiceOptions,
  options?: ConnectOptions,
): Promise<Session> {
  requireBag(service, 'the first argument of connectToService()')
  const loaded = await loadService(service)
  const session = await loaded.connect(options)
  attachTails(session, loaded.database)
  return session
}
