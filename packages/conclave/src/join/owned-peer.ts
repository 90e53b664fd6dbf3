/** A peer that closes with an app: the one that `join` opens, and that of an adapter. */
import type { Call } from '@conclave/core'
import { defaultCloseMs } from '@conclave/core/internal'
import type { OwnedPeer } from '@conclave/recipes'
import { isBag, systemClock } from '@conclave/runtime'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import { CloseBudget } from '../peer/close-budget.ts'
import type { Peer } from '../peer/peer.ts'
import type { SharedPeer } from '../peer/shared-peer.ts'

/** With discovery, the peer waits this long for functions. So its vote is gone within the 10 s that Docker gives a container. */
const voterWorkMs = 7_000
/** The last second of a close is reserved for closing the peer's files. */
const filesMs = 1_000

/** Returns true if the source of `join` is the options of `share()`. */
export function isPeerOptions(source: unknown): source is OpenOptions | ReplicaOptions {
  return isBag(source) && !('session' in source) && ('dir' in source || 'ensemble' in source)
}

/** Opens a shared peer. Only then its code is loaded, and with it the native part. */
export async function sharePeer(
  options: OpenOptions | ReplicaOptions,
): Promise<{ readonly peer: SharedPeer; readonly owned: OwnedPeer }> {
  const [{ share }, { resolveOptions }] = await Promise.all([
    import('../share/share.ts'),
    import('../options/options.ts'),
  ])
  const hasDiscovery = resolveOptions(options).discovery !== null
  const peer = await share(options)
  return { peer, owned: ownedPeer(peer, hasDiscovery ? voterWorkMs : undefined) }
}

/** Returns the peer as a shutdown needs it. `workMs` is how long its close waits for functions. */
export function ownedPeer(peer: Peer | SharedPeer, workMs: number | undefined): OwnedPeer {
  const close = ({ signal, timeoutMs }: Call & { readonly timeoutMs: number }): Promise<void> => {
    const leftMs = timeoutMs - Math.min(filesMs, timeoutMs / 5)
    const withinMs = Math.min(leftMs, defaultCloseMs)
    const overtimeMs = Math.min(leftMs - withinMs, 2 ** 31 - 1)
    return peer.close(new CloseBudget({ signal, withinMs, overtimeMs }, systemClock))
  }
  return { workMs, close }
}
