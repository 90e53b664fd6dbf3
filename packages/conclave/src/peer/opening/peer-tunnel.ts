/** Gives a replica whose ensemble is in a database its tunnel through that database. */
import type { FormationOptions } from '@conclave/core/internal'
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
  if (!protectsTunnel(network))
    return { use: { advice: `${ifIsolated} give all of them a secret` } }
  const site = siteOf(database)
  const advice = `${ifIsolated} this process runs on no known platform, so add the same conclave.site=NAME to the URL of each, but not on a laptop`
  return {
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
