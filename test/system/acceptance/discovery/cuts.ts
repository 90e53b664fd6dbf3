/**
 * Two of three replicas with `volumes=false` are cut off, and two empty ones start beside the third. All of them still reach DNS
 * and the database. The kernel drops the packets, in a network namespace of the program's own. Needs root, iproute2 and nftables.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { inSeconds, type Program } from './extent.ts'
import { withFencedReplicas, type FencedWork } from './fenced-work.ts'
import { statusOf, type Replica, type Replicas } from './replicas.ts'

const cutMs = 120_000
/** All connections on loopback come from one address. So each side runs with a group of its own, which marks them. */
const groups = { near: 20_001, far: 20_002 }
const isFar = (id: number): boolean => id === 2 || id === 3
const insideVariable = 'ACCEPTANCE_HAS_OWN_NETWORK'

interface Sides {
  readonly near: readonly Replica[]
  readonly far: readonly Replica[]
  readonly ensembleId: number
  /** Waits for the end of the two minutes, and ends the cut. */
  readonly mend: () => Promise<void>
}

type Steps = (replicas: Replicas, work: FencedWork, sides: Sides) => Promise<string>

/** Nothing is recovered: the two may still run, and they do. */
export const cutListed = cut('cut-listed', async (replicas, work, { far, ensembleId, mend }) => {
  await work.written(far)
  await mend()
  await replicas.settled()
  assert.deepEqual(work.restarts, [])
  assert.deepEqual(work.refused, [])
  assert.equal((await statusOf(replicas.up[0]!)).ensembleId, ensembleId)
  return 'nothing was recovered, and the two have kept writing'
})

/** There are two ensembles until they meet. Only the fence protects the account. */
export const cutUnlisted = cut('cut-unlisted', async (replicas, work, sides) => {
  const { near, far, ensembleId, mend } = sides
  work.maySplit = true
  for (const { id } of far) await replicas.dns.withdraw(id)
  const recoveredMs = await work.written(near)
  await mend()
  const mendedMs = nowMs()
  await until('the former ensemble has no leader', async () => {
    await sleep(200)
    const all = await Promise.all(far.map(statusOf))
    return all.every((one) => one.ensembleId !== ensembleId || !one.ready)
  })
  const metMs = nowMs() - mendedMs
  await replicas.dns.publish(far.map(({ state }) => state.address))
  await replicas.settled()

  assert.notEqual((await statusOf(far[0]!)).ensembleId, ensembleId)
  const byBalance = work.bookings.toSorted((a, b) => a.balance - b.balance)
  const later = byBalance.slice(byBalance.findIndex((one) => one.ensembleId !== ensembleId))
  const late = later.filter((one) => one.ensembleId === ensembleId)
  assert.deepEqual(late, [], 'the database has accepted late writes of the former ensemble')
  assert(work.refused.length > 0 && work.refused.every(isFar), `refused: ${work.refused.join()}`)
  return `the third wrote again after ${inSeconds(recoveredMs)}; one ensemble was left ${inSeconds(metMs)} after the cut`
})

function cut(name: string, steps: Steps): Program {
  return async ({ checksTime }, say) => {
    if (process.env[insideVariable] === undefined) return runInside(name, checksTime, say)
    const marks = Object.values(groups).map(
      (one) => `ct state new meta skgid ${one} ct mark set ${one}`,
    )
    addChain('marks', 'output', marks)
    const wrapperOf = (id: number): string[] => [
      'setpriv',
      `--regid=${isFar(id) ? groups.far : groups.near}`,
      '--clear-groups',
    ]
    const summary = await withFencedReplicas({ checksTime, wrapperOf }, async (replicas, work) => {
      const [third, ...far] = await replicas.add(3)
      await work.everythingWorks(replicas.up)
      const { ensembleId } = await statusOf(third!)
      const near = [third!, ...(await replicas.create(2))]
      addChain('cut', 'input', [dropped(groups.near, far), dropped(groups.far, near)])
      const over = sleep(cutMs)
      await replicas.start(near.slice(1))
      const mend = (): Promise<void> => over.then(() => nft('delete table inet cut'))
      say(await steps(replicas, work, { near, far, ensembleId, mend }))
    })
    say(summary)
  }
}

/** Returns the rule that drops both directions of the connections from a group to these replicas. */
function dropped(group: number, to: readonly Replica[]): string {
  const hosts = to.map(({ state }) => state.address.host).join(', ')
  return `ct mark ${group} ct original ip daddr { ${hosts} } drop`
}

function addChain(table: string, hook: string, rules: readonly string[]): void {
  const chain = [`type filter hook ${hook} priority 0`, ...rules].join('; ')
  nft(`table inet ${table} { chain rules { ${chain}; }; }`)
}

function nft(input: string): void {
  execFileSync('nft', ['-f', '-'], { input })
}

/** Runs this command again in a new network namespace, with only this program. */
async function runInside(
  name: string,
  checksTime: boolean,
  say: (line: string) => void,
): Promise<void> {
  const again = [process.execPath, ...process.execArgv, process.argv[1]!, name, '--repeat=1']
  const inside = ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
  const run = new ServiceProcess({
    command: [...inside, ...again, ...(checksTime ? [] : ['--short'])],
    channel: 'text',
    env: { ...process.env, [insideVariable]: 'true' },
  })
  assert((await run.ended) === 0, run.text)
  for (const [, line = ''] of run.text.matchAll(/^ {2}(?!passed)(.*)$/gm)) say(line)
}
