/** Mutants of the relay, which the simulation of direct channels must find. */
import { failing, type Mutant } from '../mutant.ts'

function mutant(
  id: string,
  bug: string,
  [file, from, to]: readonly [string, string, string],
  finding: string,
): Mutant {
  const edits = [{ file: `packages/net/src/relay/${file}`, from, to }]
  const test = `${finding} is no finding of the seeds of direct channels`
  const found = failing('test/simulated/channels/seeds', test)
  return { id, bug, expects: [], edits, found }
}

const isOld = 'sequence <= (sequences.get(publisher) ?? 0)'

export const directChannelMutants: readonly Mutant[] = [
  mutant(
    'X1350',
    "a listener that has moved gets its publisher's last frame again",
    ['relay-client.ts', isOld, 'sequence < (sequences.get(publisher) ?? 0)'],
    'duplicate',
  ),
  mutant(
    'X1351',
    'the late frames of a publisher that has moved are delivered',
    ['relay-client.ts', isOld, 'sequence === sequences.get(publisher)'],
    'order',
  ),
  mutant(
    'X1352',
    'what was published during a partition causes no gap',
    ['neighbour.ts', "this.#host.onGap('reconnected')", 'void position'],
    'loss',
  ),
  mutant(
    'X1353',
    'a replica that closes says no goodbye',
    ['relay.ts', 'for (const neighbour of neighbours()) neighbour.leave()', ''],
    'gap',
  ),
]
