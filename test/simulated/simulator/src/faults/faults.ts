/**
 * Defines the faults of a simulation run as plain values, and injects them. The schedule is generated before the run,
 * so it can be saved and shrunk. A fault with a duration ends by itself, independently of overlapping faults.
 *
 * `FaultAtlas` limits how many stores are lost or corrupted. All other faults can be combined freely: they may stop
 * progress, but must never break an invariant.
 */
import type { PeerId } from '@conclave/core/internal'
import type { Microseconds, Scheduler } from '@conclave/sim'
import type { AfterFailure, FailingUse } from '../disk/disk-failures.ts'
import type { ArmedCrash, ArmedPause, BootCrashes, Ensemble, Rot } from '../peers/ensemble.ts'
import type { Member, StoreLoss } from '../peers/member.ts'
import type { Parting } from '../network/link.ts'
import type { BlockedWays } from '../network/partitions.ts'

/** The peer that a fault affects: a specific peer, the current leader, or any other peer. */
export type Target =
  | { readonly peer: PeerId }
  /** `choice`, modulo the number of peers, selects one of them. */
  | { readonly role: 'leader' | 'other'; readonly choice: number }

export type Fault = { readonly at: Microseconds } & (
  | {
      readonly type: 'crash'
      readonly target: Target
      /** What the other peers see: a connection reset, or silence. */
      readonly parting: Parting
      readonly downUs: Microseconds
    }
  /** `crash-at` and `pause-at` strike when the peer reaches a given point in the protocol, such as sending an ACK. */
  | ({ readonly type: 'crash-at'; readonly target: Target } & ArmedCrash)
  | ({ readonly type: 'pause-at'; readonly target: Target } & ArmedPause)
  /** A crash loop: the peer crashes again soon after each restart. */
  | ({ readonly type: 'crash-boots'; readonly target: Target } & BootCrashes)
  | { readonly type: 'power-loss'; readonly downUs: Microseconds }
  | { readonly type: 'close'; readonly target: Target; readonly downUs: Microseconds }
  /** Asks the peer to hand over its leadership, to `to` if given. This is not an error, but it ends an epoch. */
  | { readonly type: 'hand-over'; readonly target: Target; readonly to: PeerId | null }
  /** Asks the peer for a checkpoint, as a backup does. This is not an error either. */
  | { readonly type: 'backup'; readonly target: Target }
  | { readonly type: 'pause'; readonly target: Target; readonly forUs: Microseconds }
  | { readonly type: 'break-link'; readonly a: PeerId; readonly b: PeerId }
  /** Makes a second connection between two connected peers. */
  | { readonly type: 'dial-again'; readonly a: PeerId; readonly b: PeerId }
  /** Makes connections with the peer slower by `byUs`, or refuses them (`null`). */
  | {
      readonly type: 'hinder-dials'
      readonly target: Target
      readonly byUs: Microseconds | null
      readonly forUs: Microseconds
    }
  /** Limits the bandwidth of everything that the peer sends. */
  | {
      readonly type: 'narrow'
      readonly target: Target
      readonly bytesPerSecond: number
      readonly forUs: Microseconds
    }
  | { readonly type: 'partition'; readonly ways: BlockedWays; readonly forUs: Microseconds }
  /** Blocks everything that the peer receives (`in`), sends (`out`), or both. */
  | {
      readonly type: 'isolate'
      readonly target: Target
      readonly direction: 'in' | 'out' | 'both'
      readonly forUs: Microseconds
    }
  | {
      readonly type: 'slow-disk'
      readonly target: Target
      readonly byUs: Microseconds
      readonly forUs: Microseconds
    }
  | { readonly type: 'stall-disk'; readonly target: Target; readonly forUs: Microseconds }
  /** Stops the heartbeats of one application, or of all, as on an overloaded machine. */
  | {
      readonly type: 'stall-app'
      readonly target: Target
      readonly everyone: boolean
      readonly forUs: Microseconds
    }
  /** Sets the wall clock of one peer, or of all. */
  | {
      readonly type: 'jump-clock'
      readonly target: Target
      readonly everyone: boolean
      readonly byMs: number
    }
  /** Makes the next disk operation of this kind fail. */
  | {
      readonly type: 'fail-disk'
      readonly target: Target
      readonly use: FailingUse
      readonly after: AfterFailure
    }
  | {
      readonly type: 'fill-disk'
      readonly target: Target
      readonly after: AfterFailure
      readonly forUs: Microseconds
    }
  /** Corrupts a durable record. `choice`, modulo the number of records, selects it. */
  | { readonly type: 'rot'; readonly target: Target; readonly rot: Rot; readonly choice: number }
  | {
      readonly type: 'lose-store'
      readonly target: Target
      readonly how: StoreLoss
      readonly downUs: Microseconds
    }
)
export type FaultType = Fault['type']

/** Returns the part of the fault that concerns these peers, or `null` if there is none. */
export function faultAmong(fault: Fault, peers: ReadonlySet<PeerId>): Fault | null {
  if ('target' in fault && 'peer' in fault.target)
    return peers.has(fault.target.peer) ? fault : null
  if ('a' in fault) return peers.has(fault.a) && peers.has(fault.b) ? fault : null
  if (!('ways' in fault)) return fault
  const ways = fault.ways.filter((way) => way.every((peer) => peers.has(peer)))
  if (ways.length === fault.ways.length) return fault
  return ways.length === 0 ? null : { ...fault, ways }
}

/** Performs the fault now. Does nothing if there is no peer that matches its target. */
export function inject(fault: Fault, ensemble: Ensemble, scheduler: Scheduler): void {
  switch (fault.type) {
    case 'power-loss':
      for (const member of ensemble.members.values()) {
        ensemble.crash(member, 'silence', fault.downUs)
      }
      return
    case 'break-link':
      ensemble.network.breakLink(fault.a, fault.b)
      return
    case 'dial-again':
      ensemble.network.dialAgain(fault.a, fault.b)
      return
    case 'partition':
      block(fault.ways, fault.forUs, ensemble, scheduler)
      return
    default: {
      const member = findTarget(fault.target, ensemble)
      if (member !== null) injectAt(fault, member, ensemble, scheduler)
    }
  }
}

type TargetedFault = Extract<Fault, { target: Target }>

function injectAt(
  fault: TargetedFault,
  member: Member,
  ensemble: Ensemble,
  scheduler: Scheduler,
): void {
  const { hindrances } = ensemble.network
  switch (fault.type) {
    case 'crash':
      ensemble.crash(member, fault.parting, fault.downUs)
      break
    case 'crash-at':
      ensemble.crashAt(member, fault)
      break
    case 'pause-at':
      ensemble.pauseAt(member, fault)
      break
    case 'crash-boots':
      ensemble.crashBoots(member, fault)
      break
    case 'close':
      ensemble.close(member, fault.downUs)
      break
    case 'hand-over':
      member.push({ type: 'hand-over-requested', to: fault.to ?? undefined })
      break
    case 'backup':
      member.push({ type: 'checkpoint-requested' })
      break
    case 'pause':
      if (member.isRunning) member.pauseUntil(scheduler.now + fault.forUs)
      break
    case 'isolate':
      block(waysAround(member.id, fault.direction, ensemble), fault.forUs, ensemble, scheduler)
      break
    case 'hinder-dials':
      scheduler.after(fault.forUs, hindrances.hinderDials(member.id, fault.byUs))
      break
    case 'narrow':
      scheduler.after(fault.forUs, hindrances.narrow(member.id, fault.bytesPerSecond))
      break
    case 'jump-clock':
      for (const one of fault.everyone ? ensemble.members.values() : [member]) {
        one.clock.jumpWall(fault.byMs)
      }
      break
    case 'stall-app': {
      for (const one of fault.everyone ? ensemble.members.values() : [member]) {
        scheduler.after(fault.forUs, one.clock.stallApp())
      }
      break
    }
    default:
      injectAtDisk(fault, member, ensemble, scheduler)
  }
}

type DiskFault = Extract<
  Fault,
  { type: 'slow-disk' | 'stall-disk' | 'fail-disk' | 'fill-disk' | 'rot' | 'lose-store' }
>

function injectAtDisk(
  fault: DiskFault,
  member: Member,
  ensemble: Ensemble,
  scheduler: Scheduler,
): void {
  switch (fault.type) {
    case 'fail-disk':
      if (member.isRunning) member.disk.failures.arm(fault.use, fault.after)
      break
    case 'fill-disk':
      member.disk.failures.fillUntil(scheduler.now + fault.forUs, fault.after)
      break
    case 'rot':
      ensemble.rot(member, fault.rot, fault.choice)
      break
    case 'slow-disk':
      scheduler.after(fault.forUs, member.disk.device.slowDown(fault.byUs))
      break
    case 'stall-disk':
      member.disk.device.stall(scheduler.now + fault.forUs)
      break
    case 'lose-store':
      ensemble.loseStore(member, fault.how, fault.downUs)
      break
  }
}

function findTarget(target: Target, ensemble: Ensemble): Member | null {
  if ('peer' in target) return ensemble.members.get(target.peer) ?? null
  const { leader } = ensemble
  if (target.role === 'leader') return leader
  const others = [...ensemble.members.values()].filter((member) => member !== leader)
  return others[target.choice % others.length] ?? null
}

function waysAround(
  peer: PeerId,
  direction: 'in' | 'out' | 'both',
  ensemble: Ensemble,
): BlockedWays {
  const others = [...ensemble.members.keys()].filter((id) => id !== peer)
  const incoming = others.map((other) => [other, peer] as const)
  const outgoing = others.map((other) => [peer, other] as const)
  if (direction === 'in') return incoming
  return direction === 'out' ? outgoing : [...incoming, ...outgoing]
}

function block(
  ways: BlockedWays,
  forUs: Microseconds,
  ensemble: Ensemble,
  scheduler: Scheduler,
): void {
  for (const [from, to] of ways) ensemble.network.block(from, to)
  scheduler.after(forUs, () => {
    for (const [from, to] of ways) ensemble.network.unblock(from, to)
  })
}
