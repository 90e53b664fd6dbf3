/**
 * A million znodes of 100 B in an ensemble of three. Measures the memory per znode, the longest turn of the
 * event loop during a checkpoint, the time of a restart, and the time to send the whole tree to an empty peer
 * during 5,000 writes per second.
 */
import { rmSync } from 'node:fs'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { benchLaunch } from './processes.ts'
import type { CheckpointFigures, LoadFigures, MemoryFigures, TreeRequest } from './tree-peer.ts'

const znodes = 1_000_000
const dirty = 1_000
const writesPerSecond = 5_000
const readyWithinMs = 300_000
const checkpointRounds = 5
const conditions = '1,000,000 znodes of 100 B, 3 peers'

interface TreeState {
  /** The limits of the next start. */
  limits: { readonly checkpointZnodes?: number }
  /** The time from the latest `open` until the peer was ready. */
  readySeconds: number
}

/** Starts three peers. A start resolves when the peer is ready. */
export function startTreePeers(): Promise<Ensemble<TreeRequest, TreeState>> {
  return Ensemble.start<TreeRequest, TreeState>({
    parent: benchDirectory(),
    stateOf: () => ({ limits: {}, readySeconds: Number.NaN }),
    launch: () => benchLaunch('tree-peer.ts', ['--expose-gc']),
    async started(member) {
      const options = { ...member.options, limits: member.state.limits, thread: 'inline' } as const
      const ms = await member.ask<number>({ type: 'open', options, readyWithinMs })
      member.state.readySeconds = ms / 1_000
    },
    async close(member) {
      await member.ask({ type: 'close' })
      await member.kill()
    },
    leads: async (member) => (await member.ask({ type: 'role' })) === 'leader',
  })
}

async function measure(): Promise<readonly Figures[]> {
  const tree = await startTreePeers()
  try {
    const leader = await tree.leader()
    const empty = await leader.ask<MemoryFigures>({ type: 'memory' })
    await leader.ask({ type: 'grow', znodes })
    const full = await leader.ask<MemoryFigures>({ type: 'memory' })

    const other = tree.member((leader.id % 3) + 1)
    other.state.limits = { checkpointZnodes: dirty }
    await other.restart()
    const restartSeconds = other.state.readySeconds
    const rounds: CheckpointFigures[] = []
    for (let round = 0; round < checkpointRounds; round += 1) {
      rounds.push(await other.ask({ type: 'checkpoint', dirty, znodes }))
    }
    await other.close()
    rmSync(other.dir, { recursive: true })
    await leader.ask({ type: 'load', perSecond: writesPerSecond, znodes })
    other.state.limits = {}
    await other.start()
    const snapSeconds = other.state.readySeconds
    const load = await leader.ask<LoadFigures>({ type: 'stop' })
    return [
      memoryFigures(empty, full),
      checkpointFigures(rounds),
      { name: 'restart', conditions, figures: { 's until ready': restartSeconds } },
      snapFigures(snapSeconds, load),
    ]
  } finally {
    await tree.end()
  }
}

function memoryFigures(empty: MemoryFigures, full: MemoryFigures): Figures {
  const files = full.fileBytes - empty.fileBytes
  const all = full.residentBytes - empty.residentBytes
  return {
    name: 'resident memory',
    conditions,
    figures: {
      'B/znode': (all - files) / znodes,
      'B/znode of mapped files': files / znodes,
      'MiB in total': full.residentBytes / 2 ** 20,
    },
  }
}

function checkpointFigures(rounds: readonly CheckpointFigures[]): Figures {
  const count = String(rounds.length)
  return {
    name: 'checkpoint',
    conditions: `${dirty.toLocaleString('en')} dirty of them, worst of ${count}`,
    figures: {
      ms: Math.max(...rounds.map(({ tookMs }) => tookMs)),
      'ms longest turn': Math.max(...rounds.map((one) => one.longestMs)),
      'ms longest turn, CPU time': Math.max(...rounds.map((one) => one.longestOwnMs)),
    },
  }
}

function snapFigures(seconds: number, load: LoadFigures): Figures {
  return {
    name: 'SNAP to an empty peer',
    conditions: `during ${writesPerSecond.toLocaleString('en')} requested writes/s`,
    figures: {
      's until ready': seconds,
      'write/s': load.writes / load.seconds,
      refused: load.refused,
      'ms p99': load.p99Ms,
      'ms worst': load.worstMs,
      'ms longest turn of the leader': load.longestMs,
      'ms longest turn, CPU time': load.longestOwnMs,
    },
  }
}

export const largeTreeBench: Bench = {
  name: 'large-tree',
  about: 'a million znodes: memory, checkpoint, restart, SNAP under load',
  async run({ runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure())
    return medianRun(results)
  },
}
