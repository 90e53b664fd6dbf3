/**
 * Compares the settings of `share()` with those of the peer that already runs in its directory. A reload changes
 * settings on purpose, so most differences only cause a warning.
 */
import { CoordinationError } from '@conclave/core'
import { machineClock, warn } from '@conclave/runtime'
import { HostRequests } from '../admin/http/host-requests.ts'
import type { PeerOptions } from '../options/options.ts'
import {
  registryForm,
  settingsOf,
  settingsPath,
  type ServiceSettings,
} from '../peer/ports/service-settings.ts'
import { dialLocalRelay, tooOldHost } from '../platform/relay-socket.ts'

const maxWaitMs = 5_000

/**
 * Rejects with `CONFIG_MISMATCH` if the peer is that of another service, and with `UNIMPLEMENTED` if its process is too
 * old. Accepts a host that does not answer.
 */
export async function checkSameService(options: PeerOptions, begunMs: number): Promise<void> {
  const { dir, call } = options
  const { signal: never } = new AbortController()
  const leftMs = begunMs + (call.timeoutMs ?? Infinity) - machineClock.nowMs()
  const limits = { signal: call.signal, timeoutMs: Math.max(1, Math.min(leftMs, maxWaitMs)) }
  const refuseIfTooOld = (error: unknown): void => {
    if (error instanceof CoordinationError && error.code === 'UNIMPLEMENTED') throw tooOldHost(dir)
  }
  const running = (await new HostRequests(dir, machineClock, never, () => never)
    .json({ what: `share ${dir}`, path: settingsPath, isUrgent: true }, limits)
    .catch(refuseIfTooOld)) as ServiceSettings | undefined
  if (running === undefined) return
  if (running.protocolVersion === undefined) {
    // Of the releases that tell no version, only 0.10.0 has a relay.
    const dialling = dialLocalRelay(dir, AbortSignal.timeout(Math.ceil(limits.timeoutMs)))
    await dialling.then((stream) => stream.destroy(), refuseIfTooOld)
  }
  const own = settingsOf(options)
  const hasOtherSecret =
    own.fingerprints.length + running.fingerprints.length > 0 &&
    !own.fingerprints.some((one) => running.fingerprints.includes(one))
  if (!hasOtherSecret && describe(own) === describe(running)) return
  const difference = `the peer in ${dir} runs with ${describe(running)}, but this process has ${describe(own)}${hasOtherSecret ? ', and they have no secret in common' : ''}`
  if (
    conflict(own.name, running.name) ||
    (hasOtherSecret && conflict(own.bucket, running.bucket))
  ) {
    const message = `${difference}. That is another service: give each its own dir, or stop the other processes first`
    throw new CoordinationError('CONFIG_MISMATCH', message, { path: dir })
  }
  warn(
    'CONCLAVE_OTHER_SETTINGS',
    `this process uses a running peer that has other settings. That is right for a reload; otherwise give it its own dir. The difference: ${difference}`,
  )
}

function conflict(own: string | null, running: string | null): boolean {
  return own !== null && running !== null && own !== running
}

function describe({ form, name, bucket }: ServiceSettings): string {
  const shown = form === registryForm ? 'discovery by shared storage' : form
  return `${shown}${bucket === null ? '' : ` (${bucket})`}${name === null ? '' : `, named ${JSON.stringify(name)}`}`
}
