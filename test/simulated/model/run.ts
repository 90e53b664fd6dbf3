/**
 * `npm run suite -- model`: checks the models in this folder with Spin. It needs the programs `spin` and `cc`.
 *
 *   npm run suite -- model                        every setting with all rules, and then without each rule
 *   npm run suite -- model HOLD second-owner   only these, with their counterexamples step by step
 *   npm run suite -- model --deep              the pair with longer logs, in some minutes
 *   npm run suite -- model --part 2/3          about a third of the searches
 *   npm run suite -- model --list              only names the searches
 *
 * Exits with 1 if a model breaks an invariant, or if it keeps one although a rule is left out.
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { printList } from '../../support/list.ts'
import { partOf } from '../../support/part.ts'
import { answerHelp } from '../../support/usage.ts'
import { checks, deepChecks, type Check } from './checks.ts'
import { search } from './spin.ts'

async function check(
  { model, title, definitions, violates, isLarge }: Check,
  showsSteps: boolean,
): Promise<void> {
  const { stateCount, violated, steps } = await search(model, definitions, {
    isBreadthFirst: violates !== null,
    isLarge,
  })
  const result = violated === null ? 'holds' : `breaks ${violated} in ${steps.length} steps`
  const states = `${stateCount.toLocaleString('en').padStart(10)} states`
  const isExpected = violated === violates
  const verdict = isExpected ? '' : `: FAILED, it must ${violates ? `break ${violates}` : 'hold'}`
  console.log(`${title.padEnd(29)}${states}  ${result}${verdict}`)
  if (showsSteps || !isExpected) for (const step of steps) console.log(`    ${step}`)
  if (!isExpected) process.exitCode = 1
}

answerHelp(new URL(import.meta.url))
const { values, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    deep: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    part: { type: 'string', default: '1/1' },
  },
})
const part = partOf(values.part)
const known = values.deep ? deepChecks : checks
const unknown = names.find((name) => !known.some((one) => one.name === name))
if (unknown !== undefined)
  throw new Error(
    `there is no check ${unknown}: choose ${known.map(({ name }) => name).join(', ')}`,
  )
const queue = known.filter(
  ({ name }, at) => part.has(at) && (names.length === 0 || names.includes(name)),
)
if (values.list) {
  const nameOf = (one: Check): string => (deepChecks.includes(one) ? `deep-${one.name}` : one.name)
  printList([...checks, ...deepChecks].map(nameOf), queue.map(nameOf))
}
const work = async (): Promise<void> => {
  for (let next = queue.shift(); next !== undefined; next = queue.shift())
    await check(next, names.length > 0)
}
await Promise.all(Array.from({ length: Math.min(availableParallelism(), 4) }, work))
