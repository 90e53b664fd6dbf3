/** Gives a replica whose ensemble is in a database its tunnel through that database. */
import type { ArchiveOptions, FormationOptions } from '@conclave/core/internal'
import { Tunnel } from '@conclave/net'
import { machineClock } from '@conclave/runtime'
import type { ObjectStore } from '@conclave/storage'
import { PostgresMailbox } from '../../archive/postgres/mail/postgres-mailbox.ts'
import { PostgresObjectStore } from '../../archive/postgres/postgres-object-store.ts'
import { databaseOf, type PeerOptions } from '../../options/options.ts'
import { protectsTunnel, siteOf } from '../../options/site.ts'
import type { Warn } from '../driver/formation-work.ts'

export interface PeerTunnel {
  /** Whether the core may dial through it. A replica without a site only accepts scripts and the command line. */
  readonly use: FormationOptions['tunnel']
  readonly site?: ArchiveOptions['site']
  readonly open?: (directoryId: string) => Tunnel
}

const ifIsolated = 'If the replicas cannot reach each other, they can connect through the database:'

export function peerTunnelOf(
  options: PeerOptions,
  objects: ObjectStore | null,
  warn: Warn,
): PeerTunnel {
  const { network } = options
  const database = databaseOf(options)
  if (!database || !network || !(objects instanceof PostgresObjectStore)) return { use: undefined }
  const site = siteOf(database)
  if (!protectsTunnel(network))
    return { use: { advice: `${ifIsolated} give all of them a secret` }, site: site.name }
  const advice = `${ifIsolated} this process runs on no known platform, or with NODE_ENV=development or test. So give it the service's conclave.site in its URL, but not on a laptop. If the service has none, stop all replicas, and give each the same conclave.site=NAME&conclave.movedToSite=NAME`
  return {
    site: site.name,
    use: site.name === '' ? { advice } : 'open',
    open: (directoryId) =>
      new Tunnel({
        directoryId,
        site,
        openMailbox: (name, onRing) => new PostgresMailbox(objects.mailboxParts, name, onRing),
        clock: machineClock,
        warn,
      }),
  }
}
