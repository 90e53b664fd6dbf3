/**
 * `npm run model`: checks ownership.pml with Spin. It needs the programs `spin` and `cc`.
 *
 *   npm run model                        every setting with all rules, and then without each rule
 *   npm run model -- HOLD second-owner   only these, with their counterexamples step by step
 *
 * Exits with 1 if the model breaks an invariant, or if it keeps one although a rule is left out.
 */
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { answerHelp } from '../../support/usage.ts'
import { search, type Definitions } from './spin.ts'

type Invariant = 'B3' | 'B12' | 'U1' | 'U8'

interface Check {
  readonly name: string
  readonly definitions: Definitions
  readonly violates: Invariant | null
}

const model = new URL('ownership.pml', import.meta.url)

const settings = {
  /** `bucketOutage=continue`, and every claimant is a member of the first ensemble. */
  continue: { REPLICAS: 2, MEMBERS: 2 },
  stop: { REPLICAS: 3, MEMBERS: 2, STOPS: 1 },
  'no-clocks': { REPLICAS: 3, MEMBERS: 1, HAS_CLOCKS: 0 },
} satisfies Record<string, Definitions>

/** The risk that docs/deploy.md admits: with `bucketOutage=continue`, a new replica can become a second owner. */
const secondOwner = { REPLICAS: 2, MEMBERS: 1 }

/** For each rule: a setting that needs it, and the invariant that breaks first without it. */
const rules: Record<string, readonly [keyof typeof settings, Invariant]> = {
  COMPARE_AND_SWAP: ['no-clocks', 'B12'],
  ONLY_OWN_HEAD: ['stop', 'U8'],
  OWN_BEFORE_SERVING: ['continue', 'U1'],
  HOLD: ['stop', 'B3'],
  ONE_VERSION: ['stop', 'B3'],
  WAIT_AFTER_CLOSE: ['stop', 'B3'],
  SESSION_IN_HEAD: ['stop', 'B3'],
  SESSION_IN_LOG: ['continue', 'U1'],
  LEASE: ['continue', 'U1'],
  LEASE_FROM_SENDING: ['stop', 'U8'],
  LEASE_NEEDS_ANSWER: ['stop', 'U8'],
  LEASE_COVERS_SESSION: ['stop', 'U8'],
  STOP_NEEDS_HEAD: ['stop', 'U8'],
  EVERY_ECHO: ['continue', 'U1'],
  LEASE_FROM_PING: ['continue', 'U1'],
  ECHO_NEEDS_LOG: ['continue', 'U1'],
  ECHO_ENDS_HOLD: ['continue', 'U1'],
  ECHO_ENDS_CLAIM: ['continue', 'U1'],
  ECHO_AFTER_DELETION: ['continue', 'U1'],
  ROUND_ENDS_HOLD: ['continue', 'U1'],
  ROUND_ENDS_CLAIM: ['continue', 'U1'],
  MARKER_BEFORE_CLOSE: ['stop', 'U8'],
  WRITE_BEFORE_REOPEN: ['stop', 'U8'],
  SAVED_BY_HEAD: ['no-clocks', 'B12'],
  SAVED_BY_OWNER: ['no-clocks', 'B12'],
  NEWEST_DATA: ['no-clocks', 'B12'],
}

/** Takes the rules from the model, so that none of them goes unchecked. */
function allChecks(): Check[] {
  const declared = /^mtype = \{(.*?)\}/ms.exec(readFileSync(model, 'utf8'))?.[1]?.match(/\w+/g)
  if (declared?.join() !== Object.keys(rules).join())
    throw new Error('ownership.pml and run.ts must list the same rules, in the same order')
  return [
    ...Object.entries(settings).map(([name, definitions]) => ({
      name,
      definitions,
      violates: null,
    })),
    { name: 'second-owner', definitions: secondOwner, violates: 'U1' },
    ...Object.entries(rules).map(([name, [setting, violates]]) => ({
      name,
      definitions: { ...settings[setting], WITHOUT: name },
      violates,
    })),
  ]
}

async function check({ name, definitions, violates }: Check, showsSteps: boolean): Promise<void> {
  const { stateCount, violated, steps } = await search(model, definitions, violates !== null)
  const result = violated === null ? 'holds' : `breaks ${violated} in ${steps.length} steps`
  const title = name in rules ? `without ${name}` : name
  const states = `${stateCount.toLocaleString('en').padStart(10)} states`
  const isExpected = violated === violates
  const verdict = isExpected ? '' : `: FAILED, it must ${violates ? `break ${violates}` : 'hold'}`
  console.log(`${title.padEnd(29)}${states}  ${result}${verdict}`)
  if (showsSteps || !isExpected) for (const step of steps) console.log(`    ${step}`)
  if (!isExpected) process.exitCode = 1
}

answerHelp(new URL(import.meta.url))
const names = process.argv.slice(2)
const known = allChecks()
const unknown = names.find((name) => !known.some((one) => one.name === name))
if (unknown !== undefined)
  throw new Error(
    `there is no check ${unknown}: choose ${known.map(({ name }) => name).join(', ')}`,
  )
const queue = known.filter(({ name }) => names.length === 0 || names.includes(name))
const work = async (): Promise<void> => {
  for (let next = queue.shift(); next !== undefined; next = queue.shift())
    await check(next, names.length > 0)
}
await Promise.all(Array.from({ length: Math.min(availableParallelism(), 4) }, work))
