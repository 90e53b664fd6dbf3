/** Runs the workflows of one seed, and explains a failure. */
import { drawPlan } from './generator.ts'
import { formatPlan, formatTree } from './plan.ts'
import { runRound, type Round } from './round.ts'
import { shrink } from './shrink.ts'

const shownLines = 80

/** `failure` is `undefined` if all invariants hold. `jobCount` includes the children. */
export async function runSeed(seed: number): Promise<{ failure?: string; jobCount: number }> {
  const plan = drawPlan(seed)
  const round = await runRound(plan)
  const jobCount = round.ledger.jobs
    .values()
    .filter(({ id }) => id !== undefined)
    .toArray().length
  if (round.violation === undefined) return { jobCount }
  const smallest = await shrink({ ...round, plan })
  const { workflows } = smallest.plan
  const culprit = smallest.violation?.job?.workflow
  const shown = culprit ? [culprit] : workflows
  const tree = round.violation.job?.tree
  const failure = [
    `seed ${seed}, ${headline(round)}`,
    ...(tree ? [formatTree(tree, '  ')] : []),
    `\nShrunk, ${headline(smallest)}`,
    formatPlan({ ...smallest.plan, workflows: shown }),
    `and ${workflows.length - shown.length} other workflows\n`,
    ...smallest.ledger.trace(shown[0]).slice(-shownLines),
    `\nRepeat with: npm run suite -- sim:workflows --first ${seed} --seeds 1`,
  ]
  return { failure: failure.join('\n'), jobCount }
}

function headline({ violation }: Round): string {
  const { job, rule, message } = violation!
  return `${job ? `job ${job.key}` : 'the round'} breaks "${rule}": ${message}`
}
