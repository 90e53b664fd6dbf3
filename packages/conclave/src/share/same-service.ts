/**
 * Applies the rule of identity (U22) to `share()`: the peer that already runs in the directory must have the data that this process
 * names. A reload may change the secret, the credentials and other settings, because the directory is the service's own.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { differs } from '@conclave/core/internal'
import { protocolVersions } from '@conclave/net'
import { machineClock } from '@conclave/runtime'
import { HostRequests } from '../http/host-requests.ts'
import type { PeerOptions } from '../options/options.ts'
import {
  registryForm,
  settingsOf,
  settingsPath,
  type ServiceSettings,
} from '../peer/ports/service-settings.ts'
import { tooOldHost } from '../platform/relay-socket.ts'

const maxWaitMs = 5_000
/** Outlasts the wait for a write of the leader. */
const maxProofMs = 60_000

/**
 * Rejects with `CONFIG_MISMATCH` if the peer is that of another service, and with `UNIMPLEMENTED` if its process is too
 * old. Accepts a host that does not answer.
 */
export async function checkSameService(options: PeerOptions, begunMs: number): Promise<void> {
  const { dir, call, archive } = options
  const { signal: never } = new AbortController()
  const endMs = begunMs + (call.timeoutMs ?? Infinity)
  const within = (maxMs: number): Call & { readonly timeoutMs: number } => ({
    signal: call.signal,
    timeoutMs: Math.ceil(Math.max(1, Math.min(endMs - machineClock.nowMs(), maxMs))),
  })
  const refuseIfTooOld = (error: unknown): void => {
    if (error instanceof CoordinationError && error.code === 'UNIMPLEMENTED') throw tooOldHost(dir)
  }
  const host = new HostRequests(dir, machineClock, never, () => never)
  const ask = (path: string): Promise<unknown> =>
    host.json({ what: `share ${dir}`, path, isUrgent: true }, within(maxWaitMs))
  const running = (await ask(settingsPath).catch(refuseIfTooOld)) as ServiceSettings | undefined
  if (running === undefined) return
  if ((running.protocolVersion ?? 0) < protocolVersions.min) throw tooOldHost(dir)
  const own = settingsOf(options)
  let difference = differenceBetween(own, running)
  const hasOtherUrl = differs(own.bucket, running.bucket) || differs(own.route, running.route)
  if (difference === undefined && hasOtherUrl && archive !== null) {
    const { doubtAboutStorage } = await import('./same-storage.ts')
    const ensembleId = async (): Promise<number> =>
      ((await ask('/v1/status')) as { readonly ensembleId: number }).ensembleId
    difference = await doubtAboutStorage(archive, ensembleId, within(maxProofMs))
  }
  if (difference === undefined) return
  const message = `the peer in ${dir} runs with ${describe(running)}, but this process has ${describe(own)}: ${difference}. Give each service its own dir, or stop the other processes first`
  throw new CoordinationError('CONFIG_MISMATCH', message, { path: dir })
}

/** Returns what proves that these are two services, without a look at the shared storage. */
function differenceBetween(own: ServiceSettings, running: ServiceSettings): string | undefined {
  if (differs(own.name, running.name)) return 'the names differ'
  if (differs(own.applicationSchema, running.applicationSchema))
    return `the schemas differ: ${JSON.stringify(running.applicationSchema)} and ${JSON.stringify(own.applicationSchema)}`
  if (own.bucket !== null && running.bucket !== null) return undefined
  // A list of addresses may grow or shrink.
  const isSameForm = own.form.split(',').some((one) => running.form.split(',').includes(one))
  return isSameForm ? undefined : 'the option ensemble differs'
}

function describe({ form, name, bucket }: ServiceSettings): string {
  const shown = form === registryForm ? 'discovery by shared storage' : form
  return `${shown}${bucket === null ? '' : ` (${bucket})`}${name === null ? '' : `, named ${JSON.stringify(name)}`}`
}
