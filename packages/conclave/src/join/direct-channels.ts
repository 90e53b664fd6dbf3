/** Finds the relay behind a source of `join`, for direct channels. */
import { validatePath } from '@conclave/core/internal'
import { RelayClient, type RelayAccess } from '@conclave/net'
import { guestChannels, type DirectChannels, type RelayPlace } from '@conclave/recipes'
import { badOption, checkOptions, isSignal } from '@conclave/runtime'
import { loadService, type ServiceOptions } from '../client/client-options.ts'
import type { Host } from '../peer/host.ts'
import { localRelayAccess } from '../platform/relay-socket.ts'
import { parseConnectString } from '../session/remote/connect-string.ts'

/** Returns the relay of a peer, a service or an address. `zk://` has none. */
export function relayOf(
  source: string | Pick<Host, 'relayAccess'>,
  appPath: string,
): RelayPlace | undefined {
  if (typeof source !== 'string') return placeOf(source.relayAccess, appPath)
  const { dir, chroot } = parseConnectString(source)
  return dir === undefined ? undefined : placeOf(localRelayAccess(dir), chroot.whole(appPath))
}

function placeOf(access: RelayAccess, appPath: string): RelayPlace {
  return { appPath, open: (listener) => new RelayClient(access, listener) }
}

/**
 * Returns the direct channels `name` of the app at `path`, for an operator's tool. It opens no session, and so needs no
 * quorum. `source` is `'unix:DIR'`, or the options of a client. The channels end when `signal` aborts. A service calls
 * `app.channels` instead.
 */
export async function openDirectChannels<T = unknown>(
  source: string | ServiceOptions,
  path: string,
  name: string,
  options: { readonly signal: AbortSignal },
): Promise<DirectChannels<T>> {
  validatePath(path)
  checkOptions(options, ['signal'], 'openDirectChannels()')
  const signal = (options as Partial<typeof options> | undefined)?.signal
  if (!isSignal(signal)) throw badOption('signal', signal, 'expected an AbortSignal')
  const relay = relayOf(typeof source === 'string' ? source : await loadService(source), path)
  return guestChannels(relay, name, signal)
}
