/**
 * Chooses the standby: the process that opens a shared peer when its current host exits. The standby holds the *turn*,
 * an advisory lock file in the data directory. Opening a peer is expensive, and concurrent attempts would slow each
 * other down. This is only an optimization: the directory lock decides who hosts the peer.
 *
 * A much younger process replaces an older standby. During a deploy the old processes exit soon, and if the peer moved
 * through each of them, calls would wait for every move.
 */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isElsewhere, ownProcess } from '@conclave/storage'

/** Hidden, so that a directory that contains nothing else still counts as empty. */
const fileName = '.opening.json'
/** A process replaces the standby if it started this much later. */
const muchYoungerMs = 10_000
/** The clock tick in which Linux reports the start time of a process. */
const tickMs = 10

/** Takes the turn if it is free. Returns true if this process holds it, and so must call `endTurn` later. */
export async function takeTurn(dir: string): Promise<boolean> {
  if (await tryCreateTurn(dir)) return true
  const holder = await readTurn(dir)
  // `isElsewhere`: the holder is another process that still runs on this machine.
  if (holder === undefined || isElsewhere(holder)) return false
  if (isOwn(holder)) return true
  // The holder has exited.
  return replaceTurn(dir)
}

/** Returns true if the standby started more than `youngerMs` before this process, and so should be replaced. */
export async function isStandbyOld(dir: string, youngerMs = muchYoungerMs): Promise<boolean> {
  const holder = await readTurn(dir)
  return holder !== undefined && ageBeforeMs(holder) > youngerMs
}

/**
 * Takes the turn from another process. Displace a live standby only while the peer has a host; otherwise that standby
 * may be opening the peer.
 */
export async function replaceTurn(dir: string): Promise<boolean> {
  await removeTurn(dir)
  return tryCreateTurn(dir)
}

/** Releases the turn if this process holds it. Never rejects. */
export async function endTurn(dir: string): Promise<void> {
  const holder = await readTurn(dir)
  if (holder !== undefined && isOwn(holder)) await removeTurn(dir)
}

function removeTurn(dir: string): Promise<void> {
  return rm(join(dir, fileName), { force: true }).catch(() => undefined)
}

/** Creates the file. Returns false if it exists. */
async function tryCreateTurn(dir: string): Promise<boolean> {
  try {
    await writeFile(join(dir, fileName), JSON.stringify(ownProcess()), { flag: 'wx' })
    return true
  } catch (error) {
    // Another error, such as a missing directory, is for `open` to report.
    return (error as NodeJS.ErrnoException).code !== 'EEXIST'
  }
}

/** Returns the holder of the turn, or `undefined` if the file is missing or still being written. */
async function readTurn(dir: string): Promise<Record<string, unknown> | undefined> {
  try {
    return JSON.parse(await readFile(join(dir, fileName), 'utf8')) as Record<string, unknown>
  } catch {
    return undefined
  }
}

function isOwn({ pid, host, process: start }: Record<string, unknown>): boolean {
  const own = ownProcess()
  return pid === own.pid && host === own.host && start === own.process
}

/** Returns how much older the given process is than this one, or 0 if the system does not report start times. */
function ageBeforeMs({ process: start }: Record<string, unknown>): number {
  const own = ownProcess().process
  return own === null || typeof start !== 'string' ? 0 : (Number(own) - Number(start)) * tickMs
}
