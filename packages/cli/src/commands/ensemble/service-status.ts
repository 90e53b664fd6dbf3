/** `conclave status URL`: what a service's bucket says about it. No replica is asked. */
import type { ServiceInfo } from 'conclave/internal'
import { wallMs } from '../../frame/clock.ts'
import type { Invocation } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { coloured } from '../../frame/screen.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'

export const serviceStates: Readonly<Record<ServiceInfo['state'], string>> = {
  running: 'The service runs.',
  empty: 'No service has used this URL yet. If one should have, check the prefix.',
  starting: 'A replica has begun to start the service; its log shows how far it is.',
  stopped: 'The service has stopped, and the shared storage has all its writes.',
  silent:
    'No replica writes to the shared storage: they have crashed, have lost their quorum, or cannot reach it. Their logs say which.',
}

export async function showService(
  url: string,
  { screen, isJson, limits }: Invocation,
): Promise<number> {
  const { inspectService } = await import('conclave/internal')
  const info = await inspectService(url, { signal: limits.signal })
  const { state, ensembleId, replicas, backedUpAt } = info
  const [ok, reason] = [state === 'running', serviceStates[state]]
  const backupAgeMs = backedUpAt && Math.max(0, Math.round(wallMs() - backedUpAt.getTime()))
  const rows = replicas.map(({ addresses, role, hostname = '-' }) =>
    [addresses.join(', '), role, hostname].map(onOneLine),
  )
  const age = `${String(Math.round((backupAgeMs ?? 0) / 1_000))} s ago`
  const parts = [
    `${coloured(screen, ok ? 'green' : 'red', reason)}\n`,
    rows.length > 0 && `\n${tableOf(rows, ['REPLICA', 'ROLE', 'HOST'])}`,
    ensembleId !== undefined && `\nowner: ensemble ${String(ensembleId)}\n`,
    backedUpAt && `shared storage: has all writes up to ${backedUpAt.toISOString()}, ${age}\n`,
  ]
  await screen.write(
    isJson ? jsonLine({ ok, reason, ...info, backupAgeMs }) : parts.filter(Boolean).join(''),
  )
  return ok ? exitCodes.done : exitCodes.refused
}
