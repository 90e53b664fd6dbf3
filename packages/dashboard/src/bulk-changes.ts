/** Runs changes of many jobs, one at a time for each queue. A slow one continues after its request has been answered. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { html, type Content } from './markup.ts'
import type { Outcome } from './outcome.ts'

const answerMs = 3_000
/** For so long, the queue's pages show the end of a slow change. */
const shownMs = 60_000

interface Notice {
  readonly tone: 'busy' | 'good' | 'bad'
  readonly text: string
  /** `Infinity` while the change is running. */
  readonly untilMs: number
}

export class BulkChanges {
  readonly #clock: Clock
  /** By the path of their queue. */
  readonly #notices = new Map<string, Notice>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `verb` is such as `retried`. `change` returns the message for its end. */
  async run(path: string, verb: string, change: () => Promise<string>): Promise<Outcome> {
    const clock = this.#clock
    if (this.#notices.get(path)?.untilMs === Infinity)
      throw new CoordinationError('BUSY', 'Many jobs of this queue are being changed already.')
    const text = `The jobs are being ${verb}. That continues if you leave this page.`
    this.#notices.set(path, { tone: 'busy', text, untilMs: Infinity })
    const changing = change()
    const slow = Promise.withResolvers<undefined>()
    const cancel = clock.after(answerMs, () => slow.resolve(undefined))
    const message = await Promise.race([changing, slow.promise]).finally(() => {
      cancel()
      this.#notices.delete(path)
    })
    if (message !== undefined) return { message }
    this.#notices.set(path, { tone: 'busy', text, untilMs: Infinity })
    const end = (tone: Notice['tone'], words: string): void =>
      void this.#notices.set(path, { tone, text: words, untilMs: clock.nowMs() + shownMs })
    changing.then(
      (words) => end('good', words),
      (cause: unknown) => end('bad', `Not all jobs were ${verb}: ${messageOf(cause)}`),
    )
    return { message: text }
  }

  noticeOf(path: string): Content {
    for (const [one, { untilMs }] of this.#notices)
      if (untilMs <= this.#clock.nowMs()) this.#notices.delete(one)
    const notice = this.#notices.get(path)
    return notice && html`<section><p class="notice ${notice.tone}">${notice.text}</p></section>`
  }
}
