/** What must hold at the end of every program, for each workload, and the checks that programs also make on their way. */
import assert from 'node:assert/strict'
import { checkBlackBox } from '@conclave/sim'
import { nowMs } from '../../../support/processes/waiting.ts'
import type { Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import { emptyMap } from './map-history.ts'
import type { Workload } from './replica/replica.ts'
import type { Say } from './runner.ts'

/** Each throws, or returns a summary. They run in this order, so the invoices are read after the full stop. */
const verdicts: Record<Exclude<Workload, 'ballast'>, (fleet: Fleet) => string | Promise<string>> = {
  map: (fleet) => linearizable(fleet, 'calls'),
  cache: (fleet) => linearizable(fleet, 'hits'),
  async owners(fleet) {
    const { history } = fleet
    await fleet.stop(fleet.ids)
    await fleet.start()
    const locks = history.assertOneOwner('lock')
    const leaderships = history.assertOneOwner('leadership')
    history.assertNoLoss(fleet.mayLose)
    return `${locks} locks and ${leaderships} leaderships in the order of their tokens; the counter survives a full stop`
  },
  invoices: audit,
  'durable-invoices': audit,
  locks({ history }) {
    const owners = history.assertOneOwner('lock') + history.assertOneOwner('long-lock')
    const writes = history.of('count').sort((a, b) => a.calledMs - b.calledMs)
    const stale = writes.filter(({ count }, at) => count <= (writes[at - 1]?.count ?? 0))
    assert.deepEqual(stale, [], "an owner has missed a predecessor's write")
    return `${owners} owners in the order of their tokens; each of ${writes.length} writes is seen`
  },
  orders: counted,
  numbers: counted,
}

/** Judges each workload that the fleet has at the end. */
export async function judge(fleet: Fleet, say: Say): Promise<void> {
  for (const [name, verdict] of Object.entries(verdicts))
    if (fleet.workloads.includes(name as Workload)) say(await verdict(fleet))
}

/** Lets the newest replica ask for all earlier results of the invoices again. Throws if one is lost, or a run has started twice. */
export async function audit(fleet: Fleet): Promise<string> {
  const invoices = fleet.history.of('result').filter(({ kind }) => kind === 'invoice')
  await fleet.call(fleet.ids.at(-1)!, 'audit', [...new Set(invoices.map(({ key }) => key))])
  return fleet.history.assertOnce()
}

/** Throws if a call fails during the work, which is a rollout by default. Returns a summary. */
export async function withoutFailure(
  fleet: Fleet,
  what: string,
  work = () => fleet.roll(),
): Promise<string> {
  const [{ history }, begunMs] = [fleet, nowMs()]
  await work()
  await fleet.written()
  assert.deepEqual(history.of('failure', begunMs), [], `calls have failed during ${what}`)
  const calls = `${history.of('count', begunMs).length} calls in ${seconds(nowMs() - begunMs)}`
  return `${what}: ${calls}, none fails; the longest pause is ${seconds(history.longestPauseMs(begunMs))}`
}

/** Call it on a settled fleet. The returned function throws if the service has taken a recovery since. */
export async function watchEnsemble(fleet: Fleet): Promise<() => Promise<void>> {
  const ensembleId = async () => (await fleet.statusOf(fleet.ids[0]!))!.ensembleId
  const first = await ensembleId()
  return async () => assert.equal(await ensembleId(), first, 'it took a recovery')
}

function counted({ history, mayLose }: Fleet): string {
  history.assertNoLoss(mayLose)
  return `none of ${history.of('count').length} numbers repeats or is lost`
}

async function linearizable(fleet: Fleet, wanted: 'calls' | 'hits'): Promise<string> {
  // The check blocks this process, through which the replicas reach their storage.
  await fleet.stop(fleet.ids)
  const calls = fleet.recordings().entries.filter((one) => one.type === 'call')
  const { verdict, problems, undecided } = checkBlackBox([...emptyMap, ...calls])
  const findings = [...problems, ...undecided.map((one) => `undecided: ${one}`)]
  assert.equal(verdict, 'ok', findings.join('\n'))

  const answered = calls.filter(({ outcome }) => outcome === 'ok')
  const reads = answered.filter(({ operation }) => operation.type === 'get')
  const { length } = wanted === 'hits' ? reads : answered
  assert(length >= fleet.minAnswerCount, `fewer than ${fleet.minAnswerCount} ${wanted}: ${length}`)
  const quick = reads.filter(({ calledAt, returnedAt }) => returnedAt! - calledAt <= 200)
  return (
    `${reads.length} reads, ${quick.length} of them within 0.2 ms, and ${answered.length - reads.length} writes are linearizable; ` +
    `${calls.length - answered.length} calls have no result`
  )
}
