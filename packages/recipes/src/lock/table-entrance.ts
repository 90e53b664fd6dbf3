/**
 * How one call enters the lock table. A session remembers which folders have their locks there, and creates a missing folder
 * once for all its calls.
 */
import { lockFlags, parentOf } from '@conclave/core/internal'
import { unbound } from '../support/calls/binding.ts'
import { ensureZnode } from '../support/writes/retry.ts'
import type { ContenderKind } from './layout.ts'
import type { ContenderQueue } from './queue.ts'
import type { TableClient } from './table/table-client.ts'
import { TableEntry } from './table-entry.ts'

/** For so long, an app takes znodes without asking the table again. Asking is what switches a folder. */
const askAgainMs = 60_000

interface Wish {
  readonly queue: ContenderQueue
  readonly kind: ContenderKind
  readonly isHandle?: boolean
  readonly isOfApp?: boolean
}

interface Folder {
  readonly path: string
  /** Until when its locks count as znodes; 0 if they are in the table. */
  znodesUntilMs: number | undefined
  /** Pending while it is created. Later calls wait for it, and so keep their order. */
  creating: Promise<void> | undefined
}

/** The folders that each session has used last. A wrong guess costs a refusal. */
const foldersByClient = new WeakMap<TableClient, Folder[]>()
const maxFolders = 16

export class TableEntrance {
  /** True once the table has said that the locks of this folder are znodes. */
  isClosed = false
  readonly #client: TableClient
  readonly #queue: ContenderQueue
  readonly #flags: number
  readonly #folder: Folder
  #entry: TableEntry | undefined

  constructor(client: TableClient, { queue, kind, isHandle, isOfApp }: Wish, waits: boolean) {
    this.#client = client
    this.#queue = queue
    this.#flags =
      (kind === 'read' ? lockFlags.shared : 0) |
      (waits ? 0 : lockFlags.try) |
      (isHandle === true ? lockFlags.handle : 0) |
      (isOfApp === true ? lockFlags.switches : 0)
    this.#folder = folderOf(client, queue.path)
  }

  /** True if the call should try the table before a znode. */
  get isWorthTrying(): boolean {
    const { znodesUntilMs } = this.#folder
    if (znodesUntilMs === 0) return true
    if ((this.#flags & lockFlags.switches) === 0) return false
    return znodesUntilMs === undefined || this.#client.line.clock.nowMs() >= znodesUntilMs
  }

  /** What the call must await before `enter`. */
  get preparation(): Promise<void> | undefined {
    const isTry = (this.#flags & lockFlags.try) !== 0
    return this.#folder.creating ?? (isTry ? this.#client.releaseOf(this.#queue.path) : undefined)
  }

  enter(): TableEntry {
    return (this.#entry = new TableEntry(this.#client, this.#queue, this.#flags))
  }

  /** Learns from the table's answer to the last entry. */
  onTurn(): void {
    const [folder, refusal] = [this.#folder, this.#entry?.refusal]
    this.isClosed = refusal === 'znodes'
    if (refusal === 'no-folder') folder.creating ??= this.#create(folder)
    else folder.znodesUntilMs = this.isClosed ? this.#client.line.clock.nowMs() + askAgainMs : 0
  }

  #create(folder: Folder): Promise<void> {
    const created = unbound(() => ensureZnode(this.#queue, folder.path))
    const end = (): void => (folder.creating = undefined)
    created.then(end, end)
    return created
  }
}

function folderOf(client: TableClient, lockPath: string): Folder {
  let folders = foldersByClient.get(client)
  if (folders === undefined) foldersByClient.set(client, (folders = []))
  const path = parentOf(lockPath)
  let folder = folders.find((one) => one.path === path)
  if (folder !== undefined) return folder
  folder = { path, znodesUntilMs: undefined, creating: undefined }
  if (folders.unshift(folder) > maxFolders) folders.pop()
  return folder
}
