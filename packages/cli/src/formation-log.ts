/**
 * Produces the log lines of `conclave serve` for a replica that finds its ensemble by discovery (for example in DNS):
 * readiness, joining, membership changes and discovery problems. Compares each status with the previous one, so that
 * every change is logged once.
 */
import type { Status } from 'conclave'
import type { Severity } from './log.ts'
import { otherEnsembleText } from './text/discovery-text.ts'

type FormationStatus = Pick<
  Status,
  | 'id'
  | 'ensembleId'
  | 'waitsFor'
  | 'changes'
  | 'otherEnsembles'
  | 'discoveryFailure'
  | 'lastRestart'
>

type Line = [Severity, string]

export class FormationLog {
  #last: FormationStatus | undefined

  /** Returns what to log since the last check. */
  check(now: FormationStatus): Line[] {
    const last = this.#last
    this.#last = now
    return [
      ...restartLines(now, last),
      ...memberLines(now, last),
      ...troubleLines(now, last),
      ...waitLines(now, last),
    ]
  }
}

function restartLines({ lastRestart }: FormationStatus, last: FormationStatus | undefined): Line[] {
  // `lastRestart` is the last automatic recovery. One in the first status predates this process, and is not logged.
  const isNew = last !== undefined && lastRestart?.atMs !== last.lastRestart?.atMs
  return isNew && lastRestart !== undefined ? [['warning', lastRestart.message]] : []
}

function memberLines(
  { id, ensembleId, changes }: FormationStatus,
  last: FormationStatus | undefined,
): Line[] {
  const lines = changes
    .filter(
      ({ version, atMs }) =>
        last?.changes.some((one) => one.version === version && one.atMs === atMs) !== true,
    )
    .map(({ version, cause }): Line => ['info', `configuration ${String(version)}: ${cause}`])
    .toReversed()
  if (id !== 0 && (id !== last?.id || ensembleId !== last.ensembleId)) {
    lines.push(['info', `this replica is peer ${String(id)} of ensemble ${String(ensembleId)}`])
  }
  return lines
}

function troubleLines(now: FormationStatus, last: FormationStatus | undefined): Line[] {
  const lines = now.otherEnsembles
    .filter(
      ({ ensembleId, hasLeader }) =>
        last?.otherEnsembles.find((one) => one.ensembleId === ensembleId)?.hasLeader !== hasLeader,
    )
    .map((other): Line => [other.hasLeader ? 'error' : 'warning', otherEnsembleText(other)])
  const failure = now.discoveryFailure
  if (failure === last?.discoveryFailure) return lines
  if (failure === undefined) return [...lines, ['info', 'discovery works again']]
  return [...lines, ['warning', `discovery fails: ${failure}`]]
}

function waitLines({ waitsFor }: FormationStatus, last: FormationStatus | undefined): Line[] {
  if (last !== undefined && keyOf(waitsFor) === keyOf(last.waitsFor)) return []
  return [['info', waitsFor === undefined ? 'ready' : `not ready: ${waitsFor}`]]
}

/**
 * Strips numbers and parenthesized details, which change constantly during an election, so that reasons compare equal.
 */
function keyOf(reason: string | undefined): string | undefined {
  return reason?.replace(/\(.*|[\d, ]+/gs, '')
}
