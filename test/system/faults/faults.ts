/**
 * All faults of a single peer. `inflict` causes one and returns the function that ends it. If the
 * peer must notice a fault, `inflict` waits for that: a refusing disk stops the peer, and a stalled
 * one costs a leader its role. Every fault must have had an effect. This is checked with counters
 * of the kernel, the proxies or the shim.
 */
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { sleep, until } from '../../support/processes/waiting.ts'
import type { Ensemble } from './ensemble.ts'
import type { NetworkType } from './network.ts'
import type { PeerProcess } from './peer-process.ts'
import type { Disturbance } from './proxies.ts'
import type { Random } from './random.ts'
import { filesOfKind, rot, type FileKind } from './rot.ts'
import { errno, type Orders } from './shim.ts'

/** The fault has ended without any effect, so the scenario proves nothing. */
export class NotFeltError extends Error {}

/** Ends the fault, so that the peer can work again. */
export type Undo = () => Promise<void>

export interface Fault {
  /** The network that the fault needs. Default: any. */
  readonly network?: NetworkType
  readonly needsShim?: true
  /** The peer's directory must have a file system of its own. */
  readonly needsDisk?: true
  /** Returns the peers whose clients may wait during the fault. Default: only the target. */
  readonly hit?: (ensemble: Ensemble, target: PeerProcess) => Promise<readonly PeerProcess[]>
  /** Causes the fault. Resolves once the peers that must notice it have done so. */
  readonly inflict: (ensemble: Ensemble, target: PeerProcess, random: Random) => Promise<Undo>
}

const noticedMs = 15_000

/** Causes a fault after which the peer must stop itself and report its disk as the reason. */
async function failsItself(target: PeerProcess, inflict: () => void): Promise<void> {
  target.mayFail = true
  inflict()
  await until(
    `peer ${target.id} reports that it failed`,
    () => target.failure !== undefined,
    noticedMs,
  )
  if (target.failure?.code !== 'STORAGE_FAILED') {
    throw new Error(
      `peer ${target.id} failed with ${String(target.failure?.code)} instead of STORAGE_FAILED`,
    )
  }
}

async function restart(ensemble: Ensemble, target: PeerProcess): Promise<void> {
  await target.kill()
  await ensemble.start(target)
}

const killed: Fault = {
  async inflict(ensemble, target) {
    await target.kill()
    return () => ensemble.start(target)
  },
}

const closed: Fault = {
  async inflict(ensemble, target) {
    await target.close()
    return () => ensemble.start(target)
  },
}

const stopped: Fault = {
  async inflict(_, target) {
    target.signal('SIGSTOP')
    const answers = await target.status(500).then(
      () => true,
      () => false,
    )
    if (answers) throw new Error(`peer ${target.id} answers although it is stopped`)
    return async () => target.signal('SIGCONT')
  },
}

/** The application blocks its event loop for this long. */
function loopStalled(ms: number): Fault {
  return {
    async inflict(_, target) {
      const over = target.stall(ms)
      return () => over
    },
  }
}

function cutOff(cut: (ensemble: Ensemble, target: PeerProcess) => void): Fault {
  return {
    network: 'namespaces',
    async inflict(ensemble, target) {
      cut(ensemble, target)
      return async () => {
        const felt = ensemble.namespaces.feltCount
        ensemble.network.heal()
        if (felt === 0) throw new NotFeltError('nothing was lost on the network')
      }
    },
  }
}

const mute = cutOff((ensemble, target) => {
  for (const { id } of ensemble.others(target)) ensemble.namespaces.blackhole(target.id, id)
})
const deaf = cutOff((ensemble, target) => {
  for (const { id } of ensemble.others(target)) ensemble.namespaces.blackhole(id, target.id)
})
/** Only one other peer loses contact to the target, so a quorum is left. */
async function oneOther(ensemble: Ensemble, target: PeerProcess): Promise<readonly PeerProcess[]> {
  return ensemble.others(target).slice(0, 1)
}
const muteToOne: Fault = {
  ...cutOff((ensemble, target) => {
    const [other] = ensemble.others(target)
    if (other !== undefined) ensemble.namespaces.blackhole(target.id, other.id)
  }),
  hit: oneOther,
}
const deafToOne: Fault = {
  ...cutOff((ensemble, target) => {
    const [other] = ensemble.others(target)
    if (other !== undefined) ensemble.namespaces.blackhole(other.id, target.id)
  }),
  hit: oneOther,
}
const isolated = cutOff((ensemble, target) => {
  for (const { id } of ensemble.others(target)) ensemble.namespaces.cut(target.id, id)
})
/**
 * Both other peers hear the target, but not each other. If one of them leads, the other is cut off.
 */
const bridge: Fault = {
  ...cutOff((ensemble, target) => {
    const [one, other] = ensemble.others(target)
    if (one !== undefined && other !== undefined) ensemble.namespaces.cut(one.id, other.id)
  }),
  async hit(ensemble, target) {
    const leader = await ensemble.leader()
    return leader === target ? [] : ensemble.others(target).filter((peer) => peer !== leader)
  },
}
const unplugged = cutOff((ensemble, target) => ensemble.namespaces.unplug(target.id))
const reset = cutOff((ensemble, target) => ensemble.namespaces.reset(target.id))
const narrowed = cutOff((ensemble, target) => ensemble.namespaces.narrow(target.id, 1_000))

const flapping: Fault = {
  network: 'namespaces',
  async inflict(ensemble, target, random) {
    let isOver = false
    let felt = 0
    const flap = async (): Promise<void> => {
      while (!isOver) {
        ensemble.namespaces.unplug(target.id)
        await sleep(random.integer(50, 500))
        felt += ensemble.namespaces.feltCount
        ensemble.network.heal()
        await sleep(random.integer(50, 500))
      }
    }
    const over = flap()
    return async () => {
      isOver = true
      await over
      if (felt === 0) throw new NotFeltError('nothing was lost on the network')
    }
  },
}

/** Delays, slows down, changes or cuts the bytes between the target and the others. */
function proxied(disturbance: Disturbance): Fault {
  return {
    network: 'proxies',
    async inflict(ensemble, target) {
      const before = ensemble.proxies.disturbedCount
      ensemble.proxies.disturb(target.id, disturbance)
      return async () => {
        ensemble.network.heal()
        if (ensemble.proxies.disturbedCount === before) {
          throw new NotFeltError('no byte was disturbed')
        }
      }
    },
  }
}

function diskRefuses(orders: Orders): Fault {
  return {
    needsShim: true,
    async inflict(ensemble, target) {
      await failsItself(target, () => target.shim?.order(orders))
      return () => {
        target.shim?.clear()
        return restart(ensemble, target)
      }
    },
  }
}

/** Syncs take this much longer, but none fails. A leader must lose its role. */
function diskStalled(ms: number): Fault {
  return {
    needsShim: true,
    async inflict(ensemble, target) {
      const wasLeader = (await target.status()).role === 'leader'
      const before = target.shim?.refusedCount
      target.shim?.order({ syncStallMs: ms })
      if (wasLeader) await ensemble.leader(ensemble.others(target), noticedMs)
      return async () => {
        target.shim?.clear()
        if (target.shim?.refusedCount === before) throw new Error('no sync was delayed')
        await sleep(ms)
      }
    },
  }
}

/** Fills the file system, frees it again, and restarts the peer. */
const diskFull: Fault = {
  needsDisk: true,
  async inflict(ensemble, target) {
    const ballast = join(dirname(target.dir), 'ballast')
    await failsItself(target, () => fill(ballast))
    return () => {
      rmSync(ballast)
      return restart(ensemble, target)
    }
  },
}

function fill(ballast: string): void {
  const file = openSync(ballast, 'w')
  const bytes = Buffer.alloc(64 * 1024)
  try {
    for (;;) writeSync(file, bytes)
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
  } finally {
    closeSync(file)
  }
}

/** The process can open no file and no socket. The peer must continue, or stop and report why. */
const outOfFiles: Fault = {
  async inflict(ensemble, target) {
    target.mayFail = true
    target.limitFiles(8)
    if (target.openFileCount <= 8) throw new Error(`peer ${target.id} can still open files`)
    return async () => {
      target.limitFiles(1_024)
      if (target.failure !== undefined) await restart(ensemble, target)
      target.mayFail = false
    }
  },
}

function wallClock(offsetS: number): Fault {
  return {
    needsShim: true,
    async inflict(_, target) {
      target.shim?.order({ wallOffsetS: offsetS })
      const jumpS = ((await target.wallMs()) - Date.now()) / 1_000
      if (Math.abs(jumpS - offsetS) > 60) throw new Error(`the clock jumped by ${jumpS} s`)
      return async () => target.shim?.order({ wallOffsetS: 0 })
    },
  }
}

/**
 * Flips bits while the peer is down. The peer must start, report the corruption, and recover from the
 * others.
 */
function rotten(kind: FileKind, count: number): Fault {
  return {
    async inflict(ensemble, target, random) {
      // A journal is empty until the first checkpoint.
      const isThere = (): boolean => filesOfKind(target.dir, kind).length > 0
      await until(`peer ${target.id} has a ${kind}`, isThere)
      await target.kill()
      ensemble.say(`rot in peer ${target.id}: ${rot(target.dir, kind, count, random)}`)
      return () => ensemble.start(target)
    },
  }
}

/**
 * Corrupts the file that says which peer owns the directory. The peer must refuse to open, and then
 * the directory is deleted.
 */
const rottenIdentity: Fault = {
  async inflict(ensemble, target, random) {
    await target.kill()
    ensemble.say(`rot in peer ${target.id}: ${rot(target.dir, 'identity', 40, random)}`)
    await target.start()
    if (target.refusal?.code !== 'DIR_FORMAT' && target.refusal?.code !== 'DIR_FOREIGN') {
      throw new Error(`peer ${target.id} opened a directory with an unreadable identity`)
    }
    return async () => {
      rmSync(target.dir, { recursive: true })
      await restart(ensemble, target)
    }
  },
}

const emptied: Fault = {
  async inflict(ensemble, target) {
    await target.kill()
    rmSync(target.dir, { recursive: true })
    return () => ensemble.start(target)
  },
}

export const faults = {
  killed,
  closed,
  stopped,
  'loop-stalled-2s': loopStalled(2_000),
  'loop-stalled-5s': loopStalled(5_000),
  'loop-stalled-12s': loopStalled(12_000),
  mute,
  deaf,
  'mute-to-one': muteToOne,
  'deaf-to-one': deafToOne,
  isolated,
  bridge,
  unplugged,
  flapping,
  reset,
  narrowed,
  delayed: proxied({ delayMs: 40, jitterMs: 40 }),
  slow: proxied({ bytesPerSecond: 40_000 }),
  cut: proxied({ cut: 0.01 }),
  corrupted: proxied({ corrupt: 0.01 }),
  'write-refused': diskRefuses({ writeErrno: errno.EIO }),
  'write-no-space': diskRefuses({ writeErrno: errno.ENOSPC }),
  'sync-refused': diskRefuses({ syncErrno: errno.EIO }),
  'sync-stalled': diskStalled(3_500),
  'disk-full': diskFull,
  'out-of-files': outOfFiles,
  'clock-ahead': wallClock(3_600),
  'clock-behind': wallClock(-3_600),
  'rotten-segment': rotten('segment', 8),
  'rotten-table': rotten('table', 8),
  'rotten-journal': rotten('journal', 8),
  'rotten-manifest': rotten('manifest', 4),
  'rotten-current': rotten('current', 2),
  'rotten-identity': rottenIdentity,
  emptied,
} as const satisfies Readonly<Record<string, Fault>>
export type FaultName = keyof typeof faults
