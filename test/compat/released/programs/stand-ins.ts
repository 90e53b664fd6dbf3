/**
 * Lets `closeOnSignals` run in virtual time. versions.ts bundles this file in place of `node:process` for the signal
 * listeners, and in place of `share()` for a peer that `join` opens.
 */
import { EventEmitter } from 'node:events'
import type { Peer } from 'conclave'

/** A process that gets signals from `emit`, and that emits `ended` instead of exiting. */
export const signalledProcess = Object.assign(new EventEmitter(), {
  exitCode: undefined as number | undefined,
  exit: (code = 0): void => void signalledProcess.emit('ended', code),
})

let sharedPeer: Peer

/** Starts a new process, in which `share()` returns this peer. */
export function restartProcess(peer: Peer): void {
  sharedPeer = peer
  signalledProcess.exitCode = undefined
  signalledProcess.emit('restart')
  for (const name of signalledProcess.eventNames())
    if (name !== 'restart') signalledProcess.removeAllListeners(name)
}

export async function share(): Promise<Pick<Peer, 'session' | 'close'>> {
  const peer = sharedPeer
  // The time limit of the close runs on the real clock, so leave it out.
  return { session: (options) => peer.session(options), close: () => peer.close() }
}

/** The name that `join` imports since 0.9.0. */
export const shareBy = share
