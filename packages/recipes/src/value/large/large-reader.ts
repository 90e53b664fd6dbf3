/**
 * Watches a large (chunked) value, and downloads each new version. Also deletes the uploads that crashed writers have
 * left.
 *
 * The value's znode holds a small text directly. For a large text it holds a *manifest*, which names an *upload*: a
 * child znode with the chunks. Deleting unused uploads is called *sweeping*.
 */
import { TextDecoder } from 'node:util'
import { CoordinationError, type ReadResult, type Session, type Stat } from '@conclave/core'
import { link, orAborted } from '../../support/abort-signals.ts'
import { ignoring } from '../../support/error-codes.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { ZnodeView } from '../../support/ownership/znode-view.ts'
import { LatestState } from '../../support/latest-state.ts'
import { download, type Download, type ValueZnode } from './chunks.ts'
import { isManifest, unset } from './manifest.ts'
import { sweep, unusedUploads } from './sweep.ts'

/**
 * A reader waits one to two times this long before it sweeps. By then, the writer or another reader has usually done
 * so.
 */
const sweepAfterMs = 1_000
/** A reader reports that it is behind after this number of downloads in a row whose value was replaced meanwhile. */
const overtakenLimit = 3

/** The text of a value, `undefined` if nobody has set one; or why it cannot be read. */
export type Content = Download | { readonly text: undefined }

/** One state of a value's znode. */
export interface Reading {
  readonly stat: Stat
  /** The text of the znode itself. */
  readonly stored: string
  readonly content: Content
}

/**
 * Resolves a znode's text to the value's content, downloading chunks if needed. Returns `undefined` if the value was
 * replaced meanwhile.
 */
export async function contentOf(value: ValueZnode, stored: string): Promise<Content | undefined> {
  if (stored === unset) return { text: undefined }
  if (!isManifest(stored)) return { text: stored }
  const content = await download(value, stored)
  if ('text' in content) return content
  const { session, path, signal } = value
  const latest = await session.find(path, { signal })
  return new TextDecoder().decode(latest?.data) === stored ? content : undefined
}

export class LargeReader {
  readonly #onReading: (reading: Reading | undefined, session: Session) => void
  readonly #onBehind: (error: CoordinationError) => void
  #overtakenCount = 0
  readonly #latest = new LatestState()
  /** The text of the znode in the latest state; `undefined` if it does not exist. */
  #last: Pick<Reading, 'stored'> | undefined
  /** Serializes reads, so that no text is downloaded twice. */
  #readQueue: Promise<unknown> = Promise.resolve()
  /** The value that this process is writing, which it need not download. */
  own: { readonly stored: string; readonly text: string } | undefined

  /** `onReading` gets each new state, and `undefined` when the znode was deleted. */
  constructor(
    onReading: (reading: Reading | undefined, session: Session) => void,
    onBehind: (error: CoordinationError) => void,
  ) {
    this.#onReading = onReading
    this.#onBehind = onBehind
  }

  /** Reads the state that the session sees now, or a later one. */
  async read(value: ValueZnode): Promise<void> {
    const earlier = this.#readQueue
    const reading = orAborted(earlier, value.signal).then(() => this.#readLatest(value))
    this.#readQueue = earlier.then(() => reading).catch(() => undefined)
    await reading
  }

  /** Adopts a state, unless a newer one is known. */
  take(reading: Reading, session: Session): void {
    const { stat, stored } = reading
    if (this.#isKnown(stat, stored, session)) return
    this.#latest.advance(stat, session)
    this.#last = { stored }
    this.#onReading(reading, session)
  }

  /** Reads after each change, until the signal aborts. Rejects if the session ends or a read fails. */
  async follow(value: ValueZnode): Promise<void> {
    // A new session can be on a server that lags, and does not have the znode yet.
    await value.session.sync({ signal: value.signal })
    const view = new ZnodeView(value.session, value.path, 'children')
    const wakeup = new Wakeup(value.clock)
    const ending = link(value.signal)
    const { signal } = ending
    const viewing = view.follow(signal, wakeup.wake).finally(() => {
      ending.abort(undefined)
      wakeup.wake()
    })
    const reading = this.#readAndSweepLoop({ ...value, signal }, view, wakeup).catch(
      (error: unknown) => {
        if (signal.aborted) return
        ending.abort(error)
        throw error
      },
    )
    await Promise.all([viewing, reading])
  }

  async #readAndSweepLoop(value: ValueZnode, view: ZnodeView, wakeup: Wakeup): Promise<void> {
    const { clock, entropy, signal } = value
    for (let sweepAtMs = Infinity; ;) {
      await wakeup.wait(sweepAtMs)
      signal.throwIfAborted()
      await this.read(value)
      if (!hasUnusedUploads(view, value.path)) sweepAtMs = Infinity
      else if (clock.now() < sweepAtMs) {
        sweepAtMs = Math.min(sweepAtMs, clock.now() + sweepAfterMs * (1 + entropy.fraction()))
      } else {
        // A process without write access leaves the sweep to other processes.
        if (!value.session.readOnly) await sweep(value).catch(ignoring('NO_AUTH'))
        sweepAtMs = Infinity
      }
    }
  }

  /** Reads until it has a complete state. Trusts a missing znode only if no state was adopted during the read. */
  async #readLatest(value: ValueZnode): Promise<void> {
    for (;;) {
      const last = this.#last
      const znode = await value.session.find(value.path, { signal: value.signal })
      if (znode !== undefined) {
        if (await this.#load(value, znode)) return
      } else if (last === this.#last) {
        this.#last = undefined
        this.#latest.advance(undefined, value.session)
        if (last !== undefined) this.#onReading(undefined, value.session)
        return
      }
    }
  }

  /** Returns false if the value was replaced before its chunks were read. */
  async #load(value: ValueZnode, { data, stat }: ReadResult): Promise<boolean> {
    const stored = new TextDecoder().decode(data)
    if (this.#isKnown(stat, stored, value.session)) return true
    const { own } = this
    const content = own?.stored === stored ? { text: own.text } : await contentOf(value, stored)
    if (content !== undefined) this.take({ stat, stored, content }, value.session)
    this.#overtakenCount = content === undefined ? this.#overtakenCount + 1 : 0
    if (this.#overtakenCount === overtakenLimit) {
      const message = `value ${value.path} is out of date here: it was replaced ${String(overtakenLimit)} times in a row before this process had read it; update it less often, or make it smaller`
      this.#onBehind(new CoordinationError('TIMEOUT', message, { path: value.path }))
    }
    return content !== undefined
  }

  /** Returns true if this state brings nothing new: it is no newer than the last one, or has the same text. */
  #isKnown(stat: Stat, stored: string, session: Session): boolean {
    // A sweep sets the same text again.
    if (this.#latest.isNew(stat, session) && stored !== this.#last?.stored) return false
    this.#latest.advance(stat, session)
    return true
  }
}

function hasUnusedUploads({ znodes }: ZnodeView, path: string): boolean {
  const data = znodes.get(path)?.data
  const names = [...znodes.keys()].map((one) => one.slice(path.length + 1))
  return data !== undefined && unusedUploads(names, data).length > 0
}
