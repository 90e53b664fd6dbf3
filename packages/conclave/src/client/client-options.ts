/** The options of a *client*: a process that uses the replicas of a service, and is none itself. */
import { badSecretOption, flagOption } from '@conclave/runtime'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Service } from './service.ts'

/**
 * The options of a service's replicas, for a process that only connects to them. It uses `ensemble`, `secret`, `tls`,
 * `databasePassword`, `limits.maxDataBytes`, `onWait`, `signal` and `timeoutMs`, and ignores the others.
 */
export interface ServiceOptions extends Omit<ReplicaOptions, 'dir'> {
  /** Only needed with `'standalone'`, where `join` shares the peer in this directory. Default: none. */
  readonly dir?: string | undefined
}

/** The source of `join` for a script, a migration or a worker. */
export interface ClientOptions extends ServiceOptions {
  /**
   * With `false`, the process connects to the replicas instead of becoming one. It holds no data, never votes, and has no
   * `app.peer`. With `'standalone'` it shares `dir` either way. Default: true.
   */
  readonly replica: boolean
}

/** Returns true if these options of `join` open no peer. Throws `BAD_OPTION`. */
export function isClient(
  source: OpenOptions | ReplicaOptions | ClientOptions,
): source is ClientOptions {
  const { replica = true, ensemble, backup } = source as Partial<ClientOptions>
  if (flagOption(replica, 'replica')) return false
  if (ensemble !== 'standalone') return true
  if (backup === undefined || /^\s*$/.test(backup)) return false
  const advice =
    "with replica: false and ensemble 'standalone', this process could restore the data at that URL and take the service over; use that URL as the ensemble of all processes, or connect to the running peer with join('unix:DIR', path)"
  throw badSecretOption('backup', backup, advice)
}

/** Imports lazily, so that a client of ZooKeeper's port does not load the code for buckets and for the peers' port. */
export async function loadService(options: ServiceOptions): Promise<Service> {
  return new (await import('./service.ts')).Service(options)
}
