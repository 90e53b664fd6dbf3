/** The faults that an ensemble of three services must survive: programs that end or throw. */
import {
  cpSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
  closeSync,
} from 'node:fs'
import { join } from 'node:path'
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import { writtenBytes } from '../../support/processes/written-bytes.ts'
import { EnsembleOfServices, statusOf, type Service } from './ensemble-of-services.ts'
import type { ProgramOf } from './harness/runner.ts'

export interface Extent {
  readonly leaderKills: number
  readonly ensembleKills: number
  /** How often each service is restarted. */
  readonly rounds: number
  /** The time from the start of a pod until others can resolve its name. */
  readonly namedAfterMs: number
  readonly stoppedMs: number
  /** Whether a leader is killed after each peer that changes its version, or only halfway. */
  readonly killsOften: boolean
  /** How long the services write between two changes of the members. */
  readonly steadyMs: number
  /** How many scheduled times each of `jobCount` jobs has, one in each second. */
  readonly plannedCount: number
  readonly jobCount: number
  /** How often an owner blocks its event loop. */
  readonly blockCount: number
  /** How often the server of an owner is cut off from the quorum, for each kind of session. */
  readonly partitionCount: number
  /**
   * Whether times have limits. The short form only prints them, because it shares the machine with
   * other tests.
   */
  readonly checksTime: boolean
}

export const fullExtent: Extent = {
  leaderKills: 30,
  ensembleKills: 10,
  rounds: 20,
  namedAfterMs: 5_000,
  killsOften: true,
  stoppedMs: 30_000,
  steadyMs: 2_000,
  plannedCount: 200,
  jobCount: 10,
  blockCount: 6,
  partitionCount: 50,
  checksTime: true,
}
export const shortExtent: Extent = {
  leaderKills: 3,
  ensembleKills: 2,
  rounds: 1,
  namedAfterMs: 200,
  killsOften: false,
  stoppedMs: 6_000,
  steadyMs: 200,
  plannedCount: 10,
  jobCount: 20,
  blockCount: 1,
  partitionCount: 2,
  checksTime: false,
}

export type Program = ProgramOf<Extent>

function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN
}

/**
 * Kills the leader again and again while all services write. Acknowledged writes must exist exactly
 * once.
 */
export const leaderKills: Program = async ({ leaderKills: kills, checksTime }, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    await ensemble.write(ensemble.up, 8)
    const failovers: number[] = []
    for (let count = 0; count < kills; count += 1) {
      await sleep(300)
      const leader = await ensemble.leader()
      const { epoch } = await statusOf(leader)
      const from = ensemble.acknowledged.length
      const killedMs = nowMs()
      await leader.kill()
      // Only a write of a later epoch proves that there is another leader.
      const next = (): number | undefined =>
        ensemble.acknowledged
          .slice(from)
          .find((each) => each.epoch > epoch && each.by !== leader.id)?.atMs
      await until('a survivor has a write acknowledged', () => next() !== undefined)
      failovers.push((next() ?? Number.NaN) - killedMs)
      await leader.start()
      await ensemble.ready()
      await ensemble.write([leader], 8)
    }
    await ensemble.stopWriting()
    const digest = await ensemble.converged()
    say(await ensemble.checkWritten())
    const [median, worst] = [percentile(failovers, 0.5), Math.max(...failovers)]
    say(
      `${kills} leaders killed; failover median ${median.toFixed(0)} ms, worst ${worst.toFixed(0)} ms`,
    )
    say(`equal digests: ${digest}`)
    if (checksTime && median >= 150) throw new Error('the median failover takes 150 ms or longer')
    if (checksTime && worst >= 1_000) throw new Error('the worst failover takes 1 s or longer')
  } finally {
    await ensemble.end()
  }
}

/** Kills all three at once while they write. Acknowledged writes must exist after the restart. */
export const ensembleKills: Program = async ({ ensembleKills: kills }, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    for (let count = 0; count < kills; count += 1) {
      await ensemble.write(ensemble.up, 16)
      await sleep(500)
      await Promise.all(ensemble.services.map((service) => service.kill()))
      await Promise.all(ensemble.services.map((service) => service.start()))
      await ensemble.ready()
    }
    const digest = await ensemble.converged()
    say(`all three killed ${kills} times; ${await ensemble.checkWritten()}`)
    say(`equal digests: ${digest}`)
  } finally {
    await ensemble.end()
  }
}

function filesBelow(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
}

function overwrite(file: string, position: number): void {
  const descriptor = openSync(file, 'r+')
  writeSync(descriptor, Buffer.alloc(64, 0xa5), 0, 64, position)
  closeSync(descriptor)
}

function newestSegment(service: Service): string {
  const newest = filesBelow(join(service.dir, 'log')).sort().at(-1)
  if (newest === undefined) throw new Error(`no log in ${service.dir}`)
  return newest
}

/**
 * Waits until there are a snapshot and pages after it, then kills a follower while the others
 * write. A checkpoint follows each `checkpointZnodes` creates.
 */
async function withStoppedFollower(checkpointZnodes = 500): Promise<[EnsembleOfServices, Service]> {
  const ensemble = await EnsembleOfServices.found({
    optionsOf: () => ({ limits: { checkpointZnodes } }),
  })
  await ensemble.write(ensemble.up, 16)
  await until('there is a snapshot', () => ensemble.acknowledged.length > 3_000)
  const leader = await ensemble.leader()
  const follower = ensemble.up.find((service) => service !== leader)
  if (follower === undefined) throw new Error('there is no follower')
  await follower.kill()
  return [ensemble, follower]
}

/** Starts the follower on its changed directory. It must end with the same state as the others. */
async function recovers(
  ensemble: EnsembleOfServices,
  follower: Service,
  say: (line: string) => void,
  what: string,
): Promise<void> {
  if (!follower.isUp) await follower.start()
  await ensemble.ready()
  await ensemble.stopWriting()
  const digest = await ensemble.converged()
  const { damaged } = await statusOf(follower)
  if (damaged !== undefined) throw new Error(`still damaged: ${damaged}`)
  const opened =
    follower.state.damaged === undefined
      ? 'opened without corruption'
      : `damaged: ${follower.state.damaged}`
  say(`${what}: ${opened}; ${await ensemble.checkWritten()}; digest ${digest}`)
}

/**
 * (a) Overwrites a page after the snapshot. The peer must report the corruption, and must not vote
 * until it is repaired.
 */
export const damagedLog: Program = async (_, say) => {
  const [ensemble, follower] = await withStoppedFollower()
  try {
    const others = ensemble.up
    await ensemble.stopWriting()
    const segment = newestSegment(follower)
    overwrite(segment, Math.floor(writtenBytes(segment) * 0.9))
    const [kept, stopped] = others as [Service, Service]
    await stopped.kill()
    await follower.start()
    if (follower.state.damaged === undefined)
      throw new Error('status().damaged does not report the corruption')
    // With its vote, two of three peers would elect a leader.
    await sleep(3_000)
    const roles = await Promise.all([kept, follower].map(statusOf))
    if (roles.some(({ role }) => role !== 'looking')) throw new Error('a corrupt peer voted')
    await stopped.start()
    await recovers(ensemble, follower, say, '64 bytes of a page overwritten')
  } finally {
    await ensemble.end()
  }
}

/** (b) Overwrites part of the largest file of the snapshot's database. */
export const damagedSnapshot: Program = async (_, say) => {
  const [ensemble, follower] = await withStoppedFollower()
  try {
    const files = filesBelow(join(follower.dir, 'snapshot'))
    const largest = files.sort((a, b) => statSync(a).size - statSync(b).size).at(-1)
    if (largest === undefined) throw new Error('there is no snapshot')
    overwrite(largest, Math.floor(statSync(largest).size / 2))
    await recovers(ensemble, follower, say, '64 bytes of the snapshot overwritten')
  } finally {
    await ensemble.end()
  }
}

/** (c) Cuts the end of the last page, as a crash in the middle of a write does. */
export const tornLog: Program = async (_, say) => {
  // One checkpoint before the 3,000 writes, and the next one long after them: a crash tears only
  // pages that no snapshot has.
  const [ensemble, follower] = await withStoppedFollower(2_000)
  try {
    const segment = newestSegment(follower)
    truncateSync(segment, writtenBytes(segment) - 10)
    await recovers(ensemble, follower, say, 'the last page cut short')
    if (follower.state.damaged !== undefined)
      throw new Error('a torn end of the log was reported as corruption')
  } finally {
    await ensemble.end()
  }
}

/** (d) Deletes the directory. The peer must join as a learner. */
export const emptiedDirectory: Program = async (_, say) => {
  const [ensemble, follower] = await withStoppedFollower()
  try {
    cpSync(follower.dir, `${follower.dir}-aside`, { recursive: true })
    rmSync(follower.dir, { recursive: true })
    await recovers(ensemble, follower, say, 'the directory emptied')
  } finally {
    await ensemble.end()
  }
}

/**
 * The others drop a silent peer after 3 s (silentPeerMs of a peer on the application's event loop).
 */
const noticedAfterMs = 4_000
/** Leaves room for the bounded buffers of recent pages and changes, which may still be filling. */
const maxGrowthMib = 32

/** Stops a follower while the others write. They must continue, and their memory must not grow. */
export const stoppedFollower: Program = async ({ stoppedMs, checksTime }, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    const leader = await ensemble.leader()
    const follower = ensemble.up.find((service) => service !== leader)
    if (follower === undefined) throw new Error('there is no follower')
    const others = ensemble.up.filter((service) => service !== follower)
    await ensemble.write(others, 32, 1_000)
    await sleep(2_000)
    const memory = (): Promise<number[]> =>
      Promise.all(others.map((service) => service.ask<number>({ type: 'memory' })))
    const before = await memory()
    const from = ensemble.acknowledged.length
    const stoppedAtMs = nowMs()
    follower.process.signal('SIGSTOP')
    await sleep(stoppedMs)
    const endMs = nowMs()
    // Measuring collects garbage, which pauses the peers. So it happens outside the period whose gaps count.
    const after = await memory()
    follower.process.signal('SIGCONT')
    const noticedMs = stoppedAtMs + noticedAfterMs
    const during = ensemble.acknowledged
      .slice(from)
      .map(({ atMs }) => atMs)
      .filter((time) => time < endMs)
      .sort((a, b) => a - b)
    let [worst, later, last] = [0, 0, stoppedAtMs]
    for (const time of [...during, endMs]) {
      worst = Math.max(worst, time - last)
      if (time > noticedMs) later = Math.max(later, time - last)
      last = time
    }
    const grown = Math.max(...after.map((bytes, index) => bytes - (before[index] ?? 0))) / 2 ** 20
    await sleep(1_000)
    await ensemble.stopWriting()
    const digest = await ensemble.converged()
    say(
      `follower stopped for ${stoppedMs / 1_000} s, ${during.length} writes meanwhile: longest gap ` +
        `${worst.toFixed(0)} ms, once noticed ${later.toFixed(0)} ms; live memory grew by at most ` +
        `${grown.toFixed(0)} MiB; caught up, digest ${digest}`,
    )
    if (checksTime && worst > 500) throw new Error('a gap of more than 500 ms')
    if (checksTime && later > 200)
      throw new Error('a gap of more than 200 ms after the others had noticed')
    if (grown >= maxGrowthMib) throw new Error(`live memory grew by ${maxGrowthMib} MiB or more`)
  } finally {
    await ensemble.end()
  }
}
