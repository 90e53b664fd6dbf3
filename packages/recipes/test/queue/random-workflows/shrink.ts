/** Makes a failing plan smaller, as long as it breaks the same rule. */
import type { Plan, Tree, Workflow } from './plan.ts'
import { runRound, type Round } from './round.ts'

/** In real time, so that the failure is shown well before the time limit of a test. */
const shrinkingMs = 30_000

interface Failure extends Round {
  readonly plan: Plan
}

export async function shrink(failure: Failure): Promise<Failure> {
  let smallest = failure
  const endMs = performance.now() + shrinkingMs
  for (let hasShrunk = true; hasShrunk;) {
    hasShrunk = false
    for (const plan of smallerPlans(smallest)) {
      if (performance.now() > endMs) return smallest
      const round = await runRound(plan)
      hasShrunk = round.violation?.rule === failure.violation?.rule
      if (!hasShrunk) continue
      smallest = { ...round, plan }
      break
    }
  }
  return smallest
}

function* smallerPlans({ plan, violation }: Failure): Generator<Plan> {
  const { workflows, faults } = plan
  const culprit = violation?.job?.workflow
  if (culprit && workflows.length > 1) {
    const alone = { ...plan, workflows: [culprit] }
    yield alone
    // The others have only shifted its times, as another seed or cancel may do.
    for (const [at, ms] of [0, 0, 0, 0, 2, 5, 10, 20, 50, 100].entries()) {
      const cancelMs = culprit.cancelMs === undefined ? undefined : culprit.cancelMs + ms
      yield { ...alone, seed: plan.seed + at + 1, workflows: [{ ...culprit, cancelMs }] }
    }
  }
  for (const fewer of shorterLists(workflows))
    if (fewer.length > 0) yield { ...plan, workflows: fewer }
  for (const fewer of shorterLists(faults)) yield { ...plan, faults: fewer }
  if (plan.lossRate > 0) yield { ...plan, lossRate: 0 }
  for (const [at, workflow] of workflows.entries())
    for (const smaller of smallerWorkflows(workflow))
      yield { ...plan, workflows: workflows.with(at, smaller) }
}

/** Leaves out all, then each half, then each quarter, and so on. */
function* shorterLists<T>(list: readonly T[]): Generator<T[]> {
  for (let count = list.length; count > 0; count = Math.floor(count / 2))
    for (let at = 0; at < list.length; at += count) yield list.toSpliced(at, count)
}

function* smallerWorkflows(workflow: Workflow): Generator<Workflow> {
  if (workflow.replayAfter !== undefined) yield { ...workflow, replayAfter: undefined }
  if (workflow.cancelMs !== undefined) yield { ...workflow, cancelMs: undefined }
  if (workflow.isRetried) yield { ...workflow, isRetried: false }
  for (const tree of smallerTrees(workflow.tree)) yield { ...workflow, tree }
}

function* smallerTrees(tree: Tree): Generator<Tree> {
  if (tree.type === 'step' && tree.throws !== 0) yield { ...tree, throws: 0 }
  if (tree.type === 'wait')
    for (const pausesMs of shorterLists(tree.pausesMs)) yield { ...tree, pausesMs }
  if (!('parts' in tree)) return
  const parts: readonly Tree[] = tree.parts
  yield* parts
  if (tree.type !== 'try' && parts.length > 1)
    for (const at of parts.keys()) yield { ...tree, parts: parts.toSpliced(at, 1) }
  for (const [at, part] of parts.entries())
    for (const smaller of smallerTrees(part))
      yield { ...tree, parts: parts.with(at, smaller) } as Tree
}
