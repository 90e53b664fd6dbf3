/**
 * One update of a large value: reads the current text, uploads the new text in chunks, and atomically points the
 * *manifest* (the data of the value's znode) at them. A text that fits into one chunk is stored inline, so that
 * processes without `large` can read it.
 */
import { Buffer } from 'node:buffer'
import { orAborted } from '../support/abort-signals.ts'
import { ignoring } from '../support/error-codes.ts'
import { remove, unmark, upload, type ValueZnode } from './large/chunks.ts'
import { contentOf, type Content, type LargeReader } from './large/large-reader.ts'
import { formatManifest, isManifest, unset } from './large/manifest.ts'
import { sweep } from './large/sweep.ts'
import { retry } from '../support/writes/retry.ts'
import { textOf, type ExactWriter, type TextChange } from './exact-writer.ts'

/** Thrown to restart an attempt that is based on a stale read. */
const outOfDate = new Error('the value has changed')

/** What the changes of one value share. */
export interface LargeParts {
  readonly reader: LargeReader
  readonly chunkBytes: number
}

export class LargeChange {
  readonly #writer: ExactWriter
  readonly #parts: LargeParts
  readonly #compute: (content: Content) => Promise<string>
  /** A write whose outcome is unknown. Kept across sessions, so that the change is not applied twice. */
  #inDoubt: TextChange['inDoubt']
  /** The new text, and the text of the znode that it is based on. */
  #computed: { readonly base: string; readonly text: string } | undefined
  /** The upload of the last attempt. */
  #uploadId: string | undefined

  /** `compute` returns the new text for the current one. */
  constructor(
    writer: ExactWriter,
    parts: LargeParts,
    compute: (content: Content) => Promise<string>,
  ) {
    this.#writer = writer
    this.#parts = parts
    this.#compute = compute
  }

  /** Returns true if a `write` that has rejected may have taken effect. */
  isInDoubt(): boolean {
    return this.#inDoubt !== undefined
  }

  /** Makes the change. If the session ends meanwhile, rejects: call again with a new session. */
  async write(value: ValueZnode): Promise<undefined> {
    const { reader } = this.#parts
    try {
      const { text: stored, znode } = await this.#commit(value)
      const text = this.#computed?.text ?? stored
      const isLatest = znode !== undefined && textOf(znode) === stored
      if (isLatest) reader.take({ stat: znode.stat, stored, content: { text } }, value.session)
      // The change is applied, so a failed refresh must not fail the call.
      else await reader.read(value).catch(() => undefined)
    } finally {
      reader.own = undefined
      // Best effort: readers clean up whatever is left.
      await orAborted(this.#cleanUp(value), value.signal).catch(() => undefined)
    }
  }

  async #commit(value: ValueZnode): ReturnType<ExactWriter['write']> {
    const change: TextChange = {
      apply: (stored) => this.#apply(value, stored),
      inDoubt: this.#inDoubt,
    }
    for (;;) {
      try {
        return await this.#writer.write(value.session, change, value.signal)
      } catch (error) {
        this.#inDoubt = change.inDoubt
        if (error !== outOfDate) throw error
      }
    }
  }

  /**
   * Computes the new value, uploads it if it is large, and returns what to store in the znode. It is called only when
   * no earlier attempt can take effect any more, so it can delete that attempt's upload.
   */
  async #apply(value: ValueZnode, stored: string | undefined): Promise<string> {
    const { chunkBytes, reader } = this.#parts
    const { session, path, signal } = value
    if (this.#uploadId !== undefined) {
      await remove(value, this.#uploadId)
      await orAborted(unmark(value, this.#uploadId), signal)
      this.#uploadId = undefined
    }
    const text = await this.#textFor(value, stored ?? unset)
    if (Buffer.byteLength(text) <= chunkBytes && !isManifest(text)) return text
    // Chunks need a parent, so create the znode with a placeholder, and start over.
    if (stored === undefined) {
      await retry(
        value,
        () => session.create(path, unset, { parents: true, signal }).catch(ignoring('NODE_EXISTS')),
        { signal },
      )
      throw outOfDate
    }
    this.#uploadId = value.entropy.id()
    const manifest = formatManifest(await upload(value, this.#uploadId, text, chunkBytes))
    reader.own = { stored: manifest, text }
    return manifest
  }

  async #textFor(value: ValueZnode, base: string): Promise<string> {
    if (this.#computed?.base !== base) {
      const content = await contentOf(value, base)
      if (content === undefined) throw outOfDate
      // A new computation voids the last one, even if it throws.
      this.#computed = undefined
      this.#computed = { base, text: await this.#compute(content) }
    }
    return this.#computed.text
  }

  async #cleanUp(value: ValueZnode): Promise<void> {
    if (this.#uploadId !== undefined) await unmark(value, this.#uploadId)
    await sweep(value)
  }
}
