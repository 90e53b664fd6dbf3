/**
 * Reads and writes tapes. A tape is a simulation scenario saved as JSON, with a description. Any change to the
 * generator changes the scenario of a seed, whereas a tape keeps its scenario, and so can serve as a regression test.
 */
import type { Scenario } from './scenario.ts'
import { scenarioShape } from './scenario-shape.ts'
import { oneOf, recordOf, ShapeError, text, type Shape } from './shapes.ts'

/** The version of the file format. Fields added later have defaults, so older tapes stay valid. */
const tapeVersion = 1

export interface Tape {
  /** Describes the tape. For a regression test: the bug that the tape found. */
  readonly story: string
  readonly scenario: Scenario
}

interface WrittenTape extends Tape {
  readonly version: typeof tapeVersion
}

const tapeShape: Shape<WrittenTape> = recordOf<WrittenTape>({
  version: oneOf([tapeVersion]),
  story: text,
  scenario: scenarioShape,
})

/** Formats a tape as JSON, with one line for each fault and activity, so that diffs are readable. */
export function formatTape({ story, scenario }: Tape): string {
  const { faults, activities, ...rest } = scenario
  const head = JSON.stringify({ version: tapeVersion, story }, null, 2).slice(0, -2)
  const settings = Object.entries(rest).map(([name, value]) => `    ${line(name, value)}`)
  const plans = Object.entries({ faults, activities }).map(([name, list]) => {
    const items = list.map((one) => `\n      ${JSON.stringify(one)}`).join(',')
    return `    ${JSON.stringify(name)}: [${items}${items === '' ? '' : '\n    '}]`
  })
  return `${head},\n  "scenario": {\n${[...settings, ...plans].join(',\n')}\n  }\n}\n`
}

function line(name: string, value: unknown): string {
  return `${JSON.stringify(name)}: ${JSON.stringify(value)}`
}

/** Parses the output of `formatTape`. Throws a `ShapeError` that names the invalid field. */
export function parseTape(written: string): Tape {
  let value: unknown
  try {
    value = JSON.parse(written)
  } catch (error) {
    throw new ShapeError(`tape: wants JSON: ${String(error)}`)
  }
  const { story, scenario } = tapeShape(value, 'tape')
  return { story, scenario }
}
