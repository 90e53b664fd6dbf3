/**
 * Closes the sessions of a killed process that used `share()`, so that its locks are released before the session
 * timeout.
 *
 * The peer cannot tell such sessions from those of clients that may reconnect. So each process writes one file per
 * session into the data directory, which identifies the process. If a file is lost or unreadable, its session simply
 * expires.
 */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatSessionId } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { isDead, ownProcessInNamespace } from '@conclave/storage'
import { endSessions } from '../driver/earlier-sessions.ts'
import type { StartedPeer } from '../start-peer.ts'

/** Hidden, so that it does not count as a foreign file in the directory. */
const folderName = '.sessions'
/** The OS closes a process's sockets shortly before it reports the process as dead, so check twice. */
const sweepDelaysMs = [20, 1_000]

/** Records that this process owns the session. Never rejects. Returns a function that deletes the record. */
export async function noteSession(dir: string, id: string): Promise<() => Promise<void>> {
  const file = join(dir, folderName, id)
  // Not `recursive`: a directory that was deleted must not come back.
  await mkdir(join(dir, folderName)).catch(() => undefined)
  await writeFile(file, JSON.stringify(ownProcessInNamespace())).catch(() => undefined)
  return () => remove(file)
}

/** Sweeps orphaned sessions whenever the peer becomes ready, and after a process that shares it disconnects. */
export function watchSharers(dir: string, started: StartedPeer, clock: Clock): void {
  const { peer, driver } = started
  const sweep = (): void => void endOrphans(join(dir, folderName), started).catch(() => undefined)
  let cancels: readonly (() => void)[] = []
  const cancel = (): void => {
    for (const one of cancels) one()
  }
  peer.on('ready', sweep)
  if (peer.status().ready) sweep()
  driver.clients.onStandbyGone = () => {
    cancel()
    cancels = sweepDelaysMs.map((ms) => clock.after(ms, sweep))
  }
  driver.clients.whenGone(() => {
    cancel()
    driver.clients.onStandbyGone = () => undefined
  })
}

/** Closes the sessions of dead processes. Deletes their files, and those of sessions that have already ended. */
async function endOrphans(folder: string, { peer, driver, store }: StartedPeer): Promise<void> {
  const names = await readdir(folder)
  const orphans = new Set<string>()
  for (const name of names) {
    const described = await readFile(join(folder, name), 'utf8')
      .then((text) => Object(JSON.parse(text)) as Record<string, unknown>)
      .catch(() => ({}))
    if (isDead(described, store.crashedOwners)) orphans.add(name)
  }
  if (names.length === 0 || !peer.status().ready) return
  const open = new Set(
    Array.from(driver.replica.sessions.sessions(), ({ id }) => formatSessionId(id)),
  )
  endSessions(driver, peer.id, ({ id }) => orphans.has(formatSessionId(id)))
  const obsolete = names.filter((name) => orphans.has(name) || !open.has(name))
  await Promise.all(obsolete.map((name) => remove(join(folder, name))))
}

function remove(file: string): Promise<void> {
  return rm(file, { force: true }).catch(() => undefined)
}
