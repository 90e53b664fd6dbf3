/**
 * `load`: creates the znodes of a dump through any session. Writes are batched into transactions, to avoid a round trip
 * for each znode.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Call, Session } from '@conclave/core'
import { flagOption, refuseUnknownKeys, requireBag, wordOption } from '@conclave/runtime'
import { resolveCall } from '../../options/options.ts'
import { bytesOf, checkSource, type ByteStream } from './backup-source.ts'
import { DryRunTarget } from './dry-run-target.ts'
import { isSystem, type Progress } from './dump.ts'
import { dataOf, linesOf, type DumpedZnode } from './dumped-znode.ts'
import {
  maxBatchBytes,
  maxBatchCount,
  sessionTarget,
  type LoadStep,
  type LoadTarget,
} from './load-target.ts'
import { NextSequences } from './sequence-numbers.ts'

/** Options of `load`. `timeoutMs` limits each of its calls. */
export interface LoadOptions extends Call {
  /**
   * What happens to a znode that exists already. `fail`: `load` rejects with `NODE_EXISTS`. `keep`: it stays as it is.
   * `replace`: it gets the data and the ACL of the dump. The root always exists, so `fail` does not apply to it.
   * Default: `fail`.
   */
  readonly existing?: 'fail' | 'keep' | 'replace' | undefined
  /** Lets the ensemble check every write, and changes no data. Rejects as the load would. Default: false. */
  readonly dryRun?: boolean | undefined
  /** Called often with what was loaded so far. Default: none. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
}

/** The result of `load`; with `dryRun`, the result that it would have. */
export interface Loaded {
  /** Number of znodes that were created. */
  readonly created: number
  /** Number of znodes that existed and were replaced. */
  readonly replaced: number
  /** Number of znodes that existed and were kept. */
  readonly kept: number
  /** Number of ephemeral znodes that were left out, because their sessions do not exist here. */
  readonly ephemerals: number
  /** Number of quotas that were set. */
  readonly quotas: number
}

const openAcl = [{ permissions: 'all', scheme: 'world', id: 'anyone' }]

const keys = ['existing', 'dryRun', 'onProgress', 'signal', 'timeoutMs']

/**
 * Creates the znodes of a `dump` at the same paths. Missing ancestors of the dump's first znode are created too.
 * Ephemeral znodes are left out. Sequential znodes that are created later get higher numbers than the loaded ones;
 * `load` warns if it cannot ensure that.
 *
 * If it rejects, a part may be loaded: correct the cause, and load again with `existing: 'replace'` or `'keep'`.
 * Rejects with `BAD_BACKUP` and the number of an invalid line.
 */
export async function load(
  session: Session,
  source: ByteStream,
  options: LoadOptions = {},
): Promise<Loaded> {
  checkSource(source)
  const bag = requireBag(options, 'the last argument of load()')
  refuseUnknownKeys(bag, keys)
  const { signal, timeoutMs, onProgress } = options
  const call = resolveCall({ signal, timeoutMs })
  const isDry = flagOption(bag['dryRun'], 'dryRun')
  const target = isDry ? new DryRunTarget(session, call) : sessionTarget(session, call)
  const loading = new Loading(target, {
    existing: wordOption(bag['existing'], 'existing', ['fail', 'keep', 'replace']) ?? 'fail',
    onProgress: onProgress ?? (() => undefined),
  })
  for await (const line of linesOf(bytesOf(source, 'load()', { signal }))) await loading.add(line)
  return loading.finish()
}

interface LoadSettings {
  readonly existing: 'fail' | 'keep' | 'replace'
  readonly onProgress: (progress: Progress) => void
}

interface Batched {
  readonly line: DumpedZnode
  readonly data: Uint8Array
}

class Loading {
  readonly #target: LoadTarget
  readonly #settings: LoadSettings
  readonly #counts = { created: 0, replaced: 0, kept: 0, ephemerals: 0, quotas: 0 }
  readonly #sequences = new NextSequences()
  #progress: Progress = { znodes: 0, bytes: 0 }
  #batch: Batched[] = []
  #batchBytes = 0
  #isBegun = false

  constructor(target: LoadTarget, settings: LoadSettings) {
    this.#target = target
    this.#settings = settings
  }

  async add(line: DumpedZnode): Promise<void> {
    const { path, acl, nextSequence } = line
    if (line.quota !== undefined) return this.#setQuota(line)
    if (line.ephemeralOwner !== undefined) {
      this.#counts.ephemerals += 1
      return
    }
    if (isSystem(path)) return
    if (nextSequence !== undefined) {
      this.#sequences.state(path, nextSequence)
      return
    }
    this.#sequences.guessFrom(path)
    const data = dataOf(line)
    const bytes = data.length + Buffer.byteLength(path + JSON.stringify(acl ?? []))
    if (this.#batch.length >= maxBatchCount || this.#batchBytes + bytes > maxBatchBytes) {
      await this.#flushBatch()
    }
    this.#batch.push({ line, data })
    this.#batchBytes += bytes
  }

  /** Flushes the pending batch and the sequence numbers, and returns the counts. */
  async finish(): Promise<Loaded> {
    await this.#flushBatch()
    await this.#sequences.applyTo(this.#target)
    return { ...this.#counts }
  }

  async #setQuota({ path, quota }: DumpedZnode): Promise<void> {
    await this.finish()
    this.#counts.quotas += 1
    await this.#target.setQuota(path, quota ?? {})
  }

  async #flushBatch(): Promise<void> {
    const batch = this.#batch
    const [first] = batch
    if (first === undefined) return
    this.#batch = []
    this.#batchBytes = 0
    if (!this.#isBegun) await this.#createAncestors(first.line.path)
    this.#isBegun = true
    const found = await Promise.all(batch.map(({ line }) => this.#exists(line.path)))
    const taken = batch.find(({ line }, at) => found[at] === true && line.path !== '/')
    if (this.#settings.existing === 'fail' && taken !== undefined)
      throw existsError(taken.line.path)
    await this.#commit(batch, found)
    this.#count(batch, found.filter(Boolean).length)
  }

  /** Commits one transaction, then sets the ACLs of the replaced znodes. */
  async #commit(batch: readonly Batched[], found: readonly boolean[]): Promise<void> {
    const steps = batch.flatMap(({ line: { path, acl }, data }, at): LoadStep[] => {
      if (found[at] !== true) return [{ type: 'create', path, data, acl }]
      return this.#settings.existing === 'replace' ? [{ type: 'set', path, data, acl }] : []
    })
    if (steps.length > 0) await this.#target.commit(steps)
    const replaced = steps.filter(({ type }) => type === 'set')
    await Promise.all(replaced.map(({ path, acl }) => this.#target.setAcl(path, acl ?? openAcl)))
  }

  #count(batch: readonly Batched[], foundCount: number): void {
    this.#counts.created += batch.length - foundCount
    this.#counts[this.#settings.existing === 'replace' ? 'replaced' : 'kept'] += foundCount
    const bytes = batch.reduce((sum, { data }) => sum + data.length, this.#progress.bytes)
    this.#progress = { znodes: this.#progress.znodes + batch.length, bytes }
    this.#settings.onProgress(this.#progress)
  }

  /** Creates the missing ancestors of the dump's first znode. */
  async #createAncestors(path: string): Promise<void> {
    for (let end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) {
      const above = path.slice(0, end)
      if (await this.#exists(above)) continue
      await this.#target.commit([{ type: 'create', path: above, data: new Uint8Array() }])
    }
  }

  async #exists(path: string): Promise<boolean> {
    return (await this.#target.createCount(path)) !== undefined
  }
}

function existsError(path: string): CoordinationError {
  return new CoordinationError(
    'NODE_EXISTS',
    `${path} exists already: pass existing: 'replace' or 'keep', or delete it first`,
    { path },
  )
}
