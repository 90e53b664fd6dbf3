/** The lines about recipes, which can be chosen by name. */
import type { Turn } from '../load/requests.ts'
import type { Unit } from '../report/rows.ts'
import type { Call } from './callers.ts'

/** One row of a line, from the turns of all processes. */
interface Figure {
  readonly suffix: string
  readonly unit: Unit
  readonly of: (turns: readonly Turn[]) => number
}

export interface RecipeLine {
  readonly name: string
  readonly title: string
  readonly operation: Call
  readonly callers: number
  readonly figures: readonly Figure[]
}

const rate: Figure = {
  suffix: '',
  unit: '/s',
  of: (turns) => turns.reduce((sum, { perSecond }) => sum + perSecond, 0),
}
const p50: Figure = { suffix: ', p50', unit: 'ms', of: ([turn]) => turn?.p50Ms ?? NaN }
/** Of the process that fares worst. It shows whether contenders are served fairly. */
const p99: Figure = {
  suffix: ', p99',
  unit: 'ms',
  of: (turns) => Math.max(...turns.map(({ p99Ms }) => p99Ms)),
}

function line(
  name: string,
  title: string,
  operation: Call,
  callers: number,
  figures = [rate],
): RecipeLine {
  return { name, title, operation, callers, figures }
}

export const recipeLines: readonly RecipeLine[] = [
  line('lock', 'lock, new names', 'lock-new', 32),
  line('lock-1', 'lock, new names', 'lock-new', 1),
  line('lock-signal', 'lock that reads its signal', 'lock-signal', 32),
  line('lock-reused', 'lock, reused names', 'lock-reused', 32),
  line('lock-contended', 'lock, one name', 'lock-contended', 32, [rate, p99]),
  line('try-lock', 'tryLock, new names', 'try-lock', 32),
  line('app-set', 'set 100 B', 'set', 32),
  line('counter', 'counter by name', 'counter', 32, [rate, p99]),
  line('value', 'changed value is seen', 'announce', 1, [p50, p99]),
  line('once', 'once, new keys', 'once', 32),
]
