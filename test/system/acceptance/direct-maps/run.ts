/**
 * `npm run suite -- cache [--short] [--repeat N]`: two replicas on PostgreSQL read and write a direct map, and are killed, frozen
 * and rolled out. Their writes and hits must be linearizable, so no hit has a value that a finished write had replaced. Needs PostgreSQL.
 * The short form has one rollout, and two faults that `SEED` chooses.
 */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { checkBlackBox } from '@conclave/sim'
import type { Status } from 'conclave'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import { Ensemble, type Member } from '../../../support/processes/ensemble.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { seed } from '../../../support/seed.ts'
import { Random } from '../../faults/random.ts'
import { readRecordings } from '../../faults/recorder.ts'
import { emptyMap } from '../reads/map-history.ts'
import { Runner } from '../runner.ts'
import type { Browsed, Request } from './replica.ts'

type Replica = Member<Request>
type Replicas = Ensemble<Request>
type Say = (line: string) => void

interface Extent {
  readonly minHitCount: number
  /** Without a limit, each fault hits the leader once, and the follower once. */
  readonly maxFaultCount: number
  /** Whether the replicas are also rolled out before the faults. */
  readonly rollsOutFirst: boolean
}

/** A replica that is often silent waits up to two minutes for its next vote. */
const pairingMs = 180_000
/** A new replica makes so many reads of the catalogue's 1,000 keys before the old one stops, however busy the machine is. */
const overlapReadCount = 3_000

const freezeFor = (ms: number) => async (replica: Replica) => {
  replica.process.signal('SIGSTOP')
  await sleep(ms)
  replica.process.signal('SIGCONT')
}

const faults: Record<string, (replica: Replica) => Promise<void>> = {
  'is killed': async (replica) => {
    await replica.kill()
    await sleep(2_000)
    await replica.start()
  },
  'freezes beyond a read lease': freezeFor(700),
  'freezes beyond an election': freezeFor(5_000),
}

/** Waits until the two replicas are ready for a failure. Returns them, the leader first. */
async function settled({ up }: Replicas): Promise<Replica[]> {
  let leaderAt = -1
  const isSettled = async (): Promise<boolean> => {
    await sleep(250)
    const all = await Promise.all(up.map((one) => one.ask<Status>('status')))
    leaderAt = all.findIndex(({ role }) => role === 'leader')
    return leaderAt >= 0 && all.every((one) => one.ready && one.failuresTolerated === 1)
  }
  await until('the replicas are a pair', isSettled, pairingMs)
  return leaderAt === 0 ? [...up] : up.toReversed()
}

/** Waits for the reads of a new replica, and describes them. */
async function browse(replica: Replica): Promise<string> {
  for (const fromMs = Date.now(); ;) {
    await sleep(100)
    const { readCount, hitCount } = await replica.ask<Browsed>('browsed')
    if (readCount < overlapReadCount) continue
    return `a new replica has ${hitCount} hits in its first ${readCount} reads of the catalogue, within ${Date.now() - fromMs} ms`
  }
}

/** Writes the catalogue, replaces both replicas, and reports how much of it the new ones have. */
async function rollOut(replicas: Replicas, say: Say): Promise<void> {
  const old = await settled(replicas)
  await old[0]!.ask('fill')
  for (const replica of old) {
    const next = (await replicas.add())[0]!
    await next.start()
    say(await browse(next))
    await replica.close()
  }
  const share = await (await settled(replicas))[0]!.ask<number>('share')
  say(`after a rollout of both replicas, ${(100 * share).toFixed(1)} % of the catalogue are hits`)
  assert(share > 0.5, 'the rollout has lost most of the values')
}

/** Lets the replicas continue until those that run have all the hits that are still missing. */
async function completeHits(replicas: Replicas, missingCount: number): Promise<void> {
  const isEnough = async (): Promise<boolean> => {
    await sleep(1_000)
    return (await hitsOf(replicas.up)) >= missingCount
  }
  await until(`there are ${missingCount} more hits`, isEnough, pairingMs)
}

async function hitsOf(some: readonly Replica[]): Promise<number> {
  const counts = await Promise.all(some.map((one) => one.ask<number>('hits')))
  return counts.reduce((sum, count) => sum + count, 0)
}

function judge(folder: string, minHitCount: number, say: Say): void {
  const files = readdirSync(folder).filter((name) => name.endsWith('.calls'))
  const { entries } = readRecordings(files.map((name) => join(folder, name)))
  const calls = entries.filter((one) => one.type === 'call')
  const countOf = (type: string, isAnswered: boolean): number =>
    calls.filter((one) => one.operation.type === type && (one.outcome === 'ok') === isAnswered)
      .length
  say(
    `${countOf('get', true)} hits, ${countOf('get', false)} misses or failed reads; ` +
      `${countOf('transaction', true)} writes, ${countOf('transaction', false)} without a result`,
  )
  const { verdict, problems, undecided } = checkBlackBox([...emptyMap, ...calls])
  assert.equal(verdict, 'ok', [...problems, ...undecided].join('\n'))
  assert(countOf('get', true) >= minHitCount, `fewer than ${minHitCount} reads were hits`)
  say('no hit has a value that a finished write had replaced')
}

async function suffer(replicas: Replicas, extent: Extent, say: Say): Promise<void> {
  for (const replica of replicas.members) await replica.start()
  if (extent.rollsOutFirst) await rollOut(replicas, say)
  say(`SEED=${seed}`)
  const all = Object.entries(faults).flatMap(([name, fault]) =>
    ['leader', 'follower'].map((role, at) => ({ name, fault, role, at })),
  )
  for (const { name, fault, role, at } of new Random(seed)
    .shuffled(all)
    .slice(0, extent.maxFaultCount)) {
    await fault((await settled(replicas))[at]!)
    say(`the ${role} ${name}`)
  }
  const earlierCount = await hitsOf(await settled(replicas))
  await rollOut(replicas, say)
  await completeHits(replicas, extent.minHitCount - earlierCount)
  await Promise.all(replicas.up.map((one) => one.kill()))
  judge(replicas.directory, extent.minHitCount, say)
}

async function two(extent: Extent, say: Say): Promise<void> {
  const program = await bundled('test/system/acceptance/direct-maps/replica.ts')
  const database = await startPostgres()
  const replicas = await Ensemble.create<Request>({
    count: 2,
    launch: ({ dir, address: { host, port } }) => {
      const ensemble = { discover: database.address, address: `${host}:${port}` }
      const options = { dir, ensemble, listen: { host, port }, secret: 'a1'.repeat(32) }
      return { command: [process.execPath, '--no-warnings', program, JSON.stringify(options)] }
    },
    started: (replica) => replica.process.nextNotice(),
  })
  try {
    await suffer(replicas, extent, say)
  } finally {
    await replicas.end()
    await database.close()
  }
}

const runner = new Runner<Extent>(
  { two },
  { minHitCount: 100_000, maxFaultCount: Infinity, rollsOutFirst: true },
  { minHitCount: 5_000, maxFaultCount: 2, rollsOutFirst: false },
)
await runner.run(['two'])
runner.finish()
