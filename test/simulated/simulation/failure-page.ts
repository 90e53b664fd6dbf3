/**
 * Formats a shrunk failure for people: the plan, the state of each peer, the messages and the
 * trace.
 */
import { describeScenario, type Shrunk } from '../simulator/src/index.ts'

export interface PageContent {
  readonly shrunk: Shrunk
  /** The size of the original scenario. */
  readonly from: string
  readonly replay: string
}

const chartLegend =
  'seconds, then a column for each peer: ->2 sent to peer 2, <-1 received from peer 1, ! a fault; no pings'
const traceLegend =
  'seconds, peer (- is the run); > event into the core, < effect out of it, ! action of the simulator'

/** Returns the whole page. */
export function failurePage({ shrunk, from, replay }: PageContent): string {
  const { scenario, failure, runs, isDone } = shrunk
  const { invariant, detail, at, lines, chart, peers, cause } = failure
  const ended = isDone ? 'nothing more can be left out' : 'more could perhaps be left out'
  return [
    `${invariant}: ${detail}`,
    `at ${(at / 1_000_000).toFixed(6)} s. Shrunk in ${runs} runs from ${from}; ${ended}.`,
    `Repeat with: ${replay} --trace`,
    ...(cause === null ? [] : [cause]),
    ...part('Plan', describeScenario(scenario)),
    ...part('State of each peer at the failure', peers),
    ...part(`Messages (${chartLegend})`, chart),
    ...part(`Trace (${traceLegend}; more in docs/internals/test-suites.md)`, lines),
    ...part(
      'As a test, after the tape was moved to test/simulated/simulation/tapes and its story was written',
      [testText(scenario.name, `${invariant}: ${detail}`)],
    ),
    '',
  ].join('\n')
}

function part(title: string, lines: readonly string[]): readonly string[] {
  return ['', title, '', ...lines.map((line) => `  ${line.replaceAll('\n', '\n  ')}`)]
}

/**
 * Returns a separate test for this tape. tapes.long.test.ts runs every tape of the folder in the same
 * way.
 */
function testText(name: string, story: string): string {
  return `import { readFileSync } from 'node:fs'
import { pageCodec } from '@conclave/storage'
import { expect, test } from 'vitest'
import { parseTape, realMachine, simulate } from '../simulator/src/index.ts'

test(${JSON.stringify(story)}, () => {
  const tape = parseTape(readFileSync('test/simulated/simulation/tapes/${name}.json', 'utf8'))

  expect(simulate(tape.scenario, { machine: realMachine(pageCodec) }).failure).toBeNull()
})`
}
