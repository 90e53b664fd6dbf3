/** All checks of a round's recorded history and of its final state. */
import { checkBlackBox } from '@conclave/sim'
import { checkReplay, type LoggedTxn } from '../../simulated/simulator/src/index.ts'
import { checkFinal } from './final-checks.ts'
import type { Recorded } from './recorder.ts'
import type { ZnodeRead } from './read-all.ts'

export interface Evidence extends Recorded {
  /** The znodes of each peer at the end. */
  readonly contents: ReadonlyMap<number, readonly ZnodeRead[]>
  /** All committed txns, or the reason why they could not be read. Absent if the run keeps no logs. */
  readonly log?: readonly LoggedTxn[] | string
}

/** Returns what is wrong; an empty list if nothing is. An undecided check counts as wrong. */
export function checkEvidence(evidence: Evidence, say: (line: string) => void): string[] {
  const { entries, contents, log } = evidence
  const wrong = checkFinal(evidence, contents)
  if (typeof log === 'string') wrong.push(`the committed log is incomplete: ${log}`)
  else if (log !== undefined) {
    const { problems, txns, placed } = checkReplay(entries, log)
    wrong.push(...problems.map(({ rule, text }) => `${rule}: ${text}`))
    say(`replayed ${txns} txns, ${placed} writes placed`)
  }
  const blackBox = checkBlackBox(entries)
  wrong.push(...blackBox.problems.map((text) => `C11: ${text}`))
  if (blackBox.undecided.length > 0) {
    wrong.push(`C11: undecided: ${blackBox.undecided.join(', ')}`)
  }
  say(`black box: ${blackBox.verdict}, ${blackBox.operations} operations, ${blackBox.steps} steps`)
  return wrong
}
