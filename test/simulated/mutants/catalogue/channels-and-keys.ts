/** Mutants of channels, and of keys by prefix. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const workload = (name: string): InTests =>
  failing('test/simulated/recipes/seeds', `${name} keeps its invariant`)

function mutant(
  id: string,
  bug: string,
  [file, from, to]: readonly [string, string, string],
  found: InTests,
): Mutant {
  const edits = [{ file: `packages/recipes/src/${file}`, from, to }]
  return { id, bug, expects: [], edits, found }
}

export const channelAndKeyMutants: readonly Mutant[] = [
  mutant(
    'X1302',
    'a busy listener misses messages in silence',
    ['channels/listener.ts', 'this.#backlog.push(item)', 'return'],
    workload('channels'),
  ),
  mutant(
    'X1306',
    'a prefix selects every key under a digest',
    ['table/cursor.ts', 'keyOf(path, znode).startsWith(prefix)', 'true'],
    workload('map-keys'),
  ),
]
