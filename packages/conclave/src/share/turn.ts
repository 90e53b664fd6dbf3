/**
 * The next in line: the process of the machine that opens the peer when the current one ends. Each attempt to open a peer
 * takes much time, and several at once would delay each other. This only saves work. The lock of the directory decides who
 * has the peer, so a mistake does no harm.
 *
 * A young process replaces an old one. During a deployment, the old ones end soon: if each of them had the peer for a
 * moment, calls would wait for all of them.
 */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isElsewhere, ownProcess } from '@conclave/storage'

/** Hidden, so that a directory that contains nothing else still counts as empty. */
const fileName = '.opening.json'
/** A process that was started so much later replaces the next in line. */
const muchYoungerMs = 10_000
/** Unit of the start of a process, on Linux. */
const tickMs = 10

/** Takes the turn if no other process has it. Returns true if this one has it. It then calls `endTurn`. */
export async function takeTurn(dir: string): Promise<boolean> {
  if (await isNew(dir)) return true
  const holder = await readTurn(dir)
  if (holder === undefined || isElsewhere(holder)) return false
  if (isOwn(holder)) return true
  // Its process has ended.
  return replaceTurn(dir)
}

/** Returns true if the process that has the turn is so much older than this one that this one should replace it. */
export async function isNextOld(dir: string, youngerMs = muchYoungerMs): Promise<boolean> {
  const holder = await readTurn(dir)
  return holder !== undefined && ageBeforeMs(holder) > youngerMs
}

/** Takes the turn from another process. Only for use while there is a peer. */
export async function replaceTurn(dir: string): Promise<boolean> {
  await removeTurn(dir)
  return isNew(dir)
}

/** Lets another process try, if this one has the turn. Never rejects. */
export async function endTurn(dir: string): Promise<void> {
  const holder = await readTurn(dir)
  if (holder !== undefined && isOwn(holder)) await removeTurn(dir)
}

function removeTurn(dir: string): Promise<void> {
  return rm(join(dir, fileName), { force: true }).catch(() => undefined)
}

/** Creates the file. Returns false if it exists. */
async function isNew(dir: string): Promise<boolean> {
  try {
    await writeFile(join(dir, fileName), JSON.stringify(ownProcess()), { flag: 'wx' })
    return true
  } catch (error) {
    // Another error, such as a missing directory, is for `open` to report.
    return (error as NodeJS.ErrnoException).code !== 'EEXIST'
  }
}

/** Returns the description of the process that has the turn; `undefined` if there is none, or it is being written. */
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

/** Returns how much earlier the process was started than this one; 0 if the system does not say it. */
function ageBeforeMs({ process: start }: Record<string, unknown>): number {
  const own = ownProcess().process
  return own === null || typeof start !== 'string' ? 0 : (Number(own) - Number(start)) * tickMs
}
