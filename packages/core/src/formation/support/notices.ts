/** The texts of the warnings and errors about bootstrapping and leaving an ensemble. Status texts are in reasons.ts. */
import { formatAddress, type MemberAddress } from '../../ensemble/configuration.ts'
import type { EnsembleId } from '../../ids.ts'
import type { FormationEffect } from '../../step/effects.ts'

export type Warning = Extract<FormationEffect, { readonly type: 'warn' }>

/** `backup` is the URL of the archive, if there is one. */
export function bootstrapWarning(
  ensembleId: EnsembleId,
  hasRegistry: boolean,
  backup: string | undefined,
): Warning {
  const tokens = hasRegistry ? 'may be lower than before' : 'start low again'
  const why = backup === undefined ? '' : `, because ${backup} has no data`
  const setting = hasRegistry && backup?.startsWith('postgres:') === true ? 'conclave.' : ''
  const check = backup === undefined ? '' : 'check that URL. If it is correct, '
  const message = `this service begins empty${why}. That is right for a first deploy, and needs no action. Otherwise ${check}the former data is lost, and fencing tokens ${tokens}: set minToken if a database refuses them. The replicas have begun a new ensemble, ${String(ensembleId)}; ${setting}bootstrap=false makes them wait instead`
  return { type: 'warn', code: 'CONCLAVE_BOOTSTRAP', message }
}

/** Warns that a voter shuts down while it still has its vote. A "successor" is a replica that could take the vote. */
export function noHandoverWarning(result: 'last' | 'unconfirmed'): Warning {
  const why =
    result === 'last'
      ? 'no replica stays that could take it'
      : 'no successor has caught up in time, or there is no quorum'
  const message = `this replica closes without having handed over its vote, because ${why}. Keep its directory: the ensemble may need it to start again`
  return { type: 'warn', code: 'CONCLAVE_NO_HANDOVER', message }
}

/** `backupFailure` says why the archive cannot take the data instead. */
export function overtimeWarning(backupFailure: string | undefined): Warning {
  const rest =
    backupFailure === undefined
      ? ': let the rollout wait for readiness, or limit the wait with timeoutMs'
      : `, and the shared storage may lack the last writes. Start a replica, or repair the shared storage: ${backupFailure}`
  const message = `close() waits for a new replica to take over the data, because all voters are leaving${rest}`
  return { type: 'warn', code: 'CONCLAVE_WAITING', message }
}

/** The warning of a voter in overtime, while other voters stay. */
export const slowHandoverWarning: Warning = {
  type: 'warn',
  code: 'CONCLAVE_WAITING',
  message:
    'close() waits until this replica has handed over its vote, because the voters that stay are no quorum without it. That is slow if the CPU, the network or the database is',
}

/** The error text for two running peers with the same directory id. */
export function copyDetail(address: MemberAddress | undefined): string {
  return `${nameOf(address)} runs on a copy of this peer's directory: start this replica on an empty one, and put no directory into an image`
}

/** The error text for a peer that learns from the peer at `address` that its ensemble was recovered without it. */
export function supersededDetail(
  ensembleId: EnsembleId,
  address: MemberAddress | undefined,
): string {
  return `this peer belongs to ensemble ${String(ensembleId)}, which \`conclave recover\` has replaced, as ${nameOf(address)} says: start this replica on an empty directory`
}

export function nameOf(address: MemberAddress | undefined): string {
  return address === undefined ? 'another replica' : formatAddress(address)
}

export function detourWarning(addresses: readonly string[]): Warning {
  const message = `this replica cannot reach another one at ${addresses.join(', ')}, so they talk through the database. That is slower, and held locks end 8 s into an outage of the database. If your platform lets instances connect to each other, allow that TCP port between them; the direct link then returns by itself`
  return { type: 'warn', code: 'CONCLAVE_INDIRECT', message }
}
