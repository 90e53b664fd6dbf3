/** Reads from shared storage alone which replicas use it, and how recent its data is. */
import type { Call } from '@conclave/core'
import { formatAddress, profileOf, type Head, type Registration } from '@conclave/core/internal'
import { machineClock } from '@conclave/runtime'
import { Registry, type Archive } from '@conclave/storage'
import { discoveryOption } from '../../options/discovery-options.ts'
import { usingArchive } from '../../archive/using-archive.ts'

/** A replica in the result of `inspectService`. */
export interface ServiceReplica {
  /** A `waiting` replica has registered, and is no member. The entry of one that has crashed stays for some minutes. */
  readonly role: 'leader' | 'member' | 'waiting'
  /** Names its directory, and its mailbox in a database. */
  readonly directoryId: string
  /** As `'host:port'`. One of them has to work. */
  readonly addresses: readonly string[]
  /** The name of its machine or pod, if it has published that. */
  readonly hostname: string | undefined
}

/** The result of `inspectService`. */
export interface ServiceInfo {
  /**
   * `running`: a leader writes to the shared storage. `starting`: a replica has begun to take it over. `stopped`: the service has
   * closed, and lost nothing. `silent`: its replicas have crashed, or cannot reach the shared storage.
   */
  readonly state: 'empty' | 'starting' | 'running' | 'stopped' | 'silent'
  /** The ensemble that owns the shared storage. */
  readonly ensembleId: number | undefined
  /** As the leader has last named them, and then those that wait. A peer without discovery names none. */
  readonly replicas: readonly ServiceReplica[]
  /** The shared storage has all writes from before this time, by the leader's clock. */
  readonly backedUpAt: Date | undefined
}

/** A leader writes the head every 10 s. */
const silentMs = 13_000
const pollMs = 1_000

/**
 * Describes the service whose option `ensemble` or `backup` is this URL. Needs no secret, and changes nothing. Takes 13 s
 * if the service is silent. Rejects with `STORAGE_FAILED` if the shared storage is unreachable.
 */
export function inspectService(url: string, call?: Call): Promise<ServiceInfo> {
  return usingArchive('inspectService()', url, call, async (archive) => {
    // Refuses the settings that a replica would refuse.
    discoveryOption(url)
    const { head, state } = await watchHead(archive)
    const { entries } = await new Registry(archive).read()
    const profile = head === null ? undefined : profileOf(head)
    const members = head?.isClosed === true ? [] : (profile?.members ?? [])
    const waiting = entries.filter((one) =>
      members.every((member) => member.directoryId !== one.directoryId),
    )
    return {
      state,
      ensembleId: head?.lineage.at(-1),
      replicas: [
        ...members.map((one, index) => replicaOf(one, index === 0 ? 'leader' : 'member')),
        ...waiting.map((one) => replicaOf(one, 'waiting')),
      ],
      backedUpAt: head?.chain
        ? new Date(Math.max(head.chain.upToMs, profile?.savedUpToMs ?? 0))
        : undefined,
    }
  })
}

/** A head that seems old is watched for a renewal, because the leader's clock may differ. */
async function watchHead(
  archive: Archive,
): Promise<Pick<ServiceInfo, 'state'> & { readonly head: Head | null }> {
  const endMs = machineClock.nowMs() + silentMs
  let counter: number | undefined
  for (;;) {
    const reading = await archive.withTail(await archive.readHead())
    const { head } = reading
    if (head === null) return { head, state: reading.hasChains ? 'silent' : 'empty' }
    if (head.claimant !== 0) return { head, state: 'starting' }
    if (head.isClosed) return { head, state: 'stopped' }
    counter ??= head.counter
    const isRecent =
      Math.abs(machineClock.wallMs() - (profileOf(head)?.renewedAtMs ?? 0)) < silentMs
    if (isRecent || head.counter !== counter) return { head, state: 'running' }
    if (machineClock.nowMs() >= endMs) return { head, state: 'silent' }
    await new Promise<void>((resolve) => machineClock.after(pollMs, resolve))
  }
}

function replicaOf(
  { directoryId, addresses, hostname }: Registration,
  role: ServiceReplica['role'],
): ServiceReplica {
  return { role, directoryId, addresses: addresses.map(formatAddress), hostname }
}
