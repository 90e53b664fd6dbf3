/** The options of a service, and of its *clients*: processes that use its replicas, and are none themselves. */
import type { Bytes } from '@conclave/core'
import { badSecretOption, flagOption } from '@conclave/runtime'
import type { EnsembleDiscovery } from '../options/discovery-options.ts'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Service } from './service.ts'

/**
 * The options that all processes of a service share. A client uses `ensemble`, `secret`, `tls`, `databasePassword`,
 * `limits.maxDataBytes`, `onWait`, `signal` and `timeoutMs`, and ignores the others.
 */
export interface ServiceOptions extends Omit<ReplicaOptions, 'dir' | 'ensemble'> {
  /**
   * The URL of the shared storage, such as `'postgres://user:password@host/shop'` or `'s3://bucket/shop'`, or another value
   * that `ReplicaOptions` allows. For `join`, `undefined` means `'standalone'`: the processes with one `dir` share a peer. That is
   * refused under `NODE_ENV=production`, on a known platform such as Kubernetes, beside a `secret`, `backup` or `id`, and for a client whose `dir` does not exist.
   */
  readonly ensemble: string | readonly string[] | EnsembleDiscovery | undefined
  /** The same 16 or more random bytes in every process, as from `openssl rand -hex 32`. A list rotates it. Default: none. */
  readonly secret?: Bytes | readonly Bytes[] | undefined
  /** The directory for this replica's data. A client uses it only with `'standalone'`. Default: `.conclave`. */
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

/** The options of `share()` or of a client, as `join` takes them. */
export type SourceOptions =
  | ServiceOptions
  | ClientOptions
  | (Omit<OpenOptions, 'dir'> & Pick<ServiceOptions, 'dir'>)

/** Returns true if these options of `join` open no peer. Throws `BAD_OPTION`. */
export function isClient(source: SourceOptions): source is ClientOptions {
  const { replica = true, ensemble = 'standalone', backup } = source as Partial<ClientOptions>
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
