/** Reads what the page of a queue shows, and performs its changes. queue-page.ts renders it. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { findJob, openQueue, type QueueJobState } from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import { JobLists, noJobs } from './job-lists.ts'
import type { JobQuery } from './job-page.ts'
import { jobListHref } from './links.ts'
import { html, named, visible, type Content, type Markup } from './markup.ts'
import type { Outcome, Field } from './outcome.ts'
import { listQueryOf, queuePage } from './queue-page.ts'
import type { TreeReader } from './tree-reader.ts'
import { counted } from './words.ts'

const call = { timeoutMs: 10_000 }
/** After this time, the page comes with its last reading or without one. Its script fetches the rest. */
const waitMs = 1_000
/** A retry of many jobs continues after its request has been answered. The page then shows its end for `shownMs`. */
const bulkRetry = { answerMs: 3_000, shownMs: 60_000 }

interface RetryNotice {
  readonly tone: 'busy' | 'good' | 'bad'
  readonly text: string
  /** `Infinity` while the retry is running. */
  readonly untilMs: number
}

export class QueuePages {
  readonly #clock: Clock
  readonly #tree: TreeReader
  readonly #lists: JobLists
  /** By the path of their queue. */
  readonly #notices = new Map<string, RetryNotice>()

  constructor(clock: Clock, tree: TreeReader) {
    this.#clock = clock
    this.#tree = tree
    this.#lists = new JobLists(clock, () => tree.session())
  }

  /** Rejects if there is no such queue, or it may not be read. */
  async render(shown: JobQuery): Promise<Markup> {
    const { path, query } = shown
    const queue = await this.#tree.queues.within(path, waitMs)
    if (queue === 'none')
      throw new CoordinationError('NO_NODE', `there is no queue at ${path}`, { path })
    if (queue === undefined)
      return html`<section data-soon><p class="empty">Counting the jobs…</p></section>`
    const asked = listQueryOf(query, queue)
    // Finding no job of a state would read all.
    const isEmpty = asked.id === undefined && asked.state !== undefined && queue[asked.state] === 0
    const list = isEmpty ? noJobs : await this.#lists.within(path, asked, waitMs)
    return queuePage(queue, asked, list, this.#noticeOf(path), shown)
  }

  /** Makes the next pages show what has changed, instead of a cached reading. */
  expire(path?: string): void {
    this.#tree.queues.expire(path)
    this.#lists.expire()
  }

  async setPaused(path: string, isPaused: boolean): Promise<Outcome> {
    await using session = await this.#tree.open({ readOnly: false, ...call })
    await (await openQueue(session, path, call))[isPaused ? 'pause' : 'resume'](call)
    this.expire(path)
    return { message: isPaused ? 'The queue is paused.' : 'The queue is resumed.' }
  }

  /** The page can be seconds old. Meanwhile the job may have started, or a new one may have taken its id. */
  async changeJob(method: 'retry' | 'remove', field: Field): Promise<Outcome> {
    const [path, id] = [field('znode'), String(JSON.parse(field('id')))]
    const [state, addedMs] = [field('state') as QueueJobState, Number(field('added'))]
    const job = `Job ${visible(named(id))}`
    await using session = await this.#tree.open({ readOnly: false, ...call })
    const queue = await openQueue(session, path, call)
    const isChanged = await queue.changeSeen(method, { id, state, addedMs }, call)
    this.expire(path)
    if (isChanged && method === 'remove') return { message: `${job} is removed.` }
    if (isChanged) {
      const message = `${job} is ${state === 'failed' ? 'retried' : 'due now'}.`
      return { message, link: { href: jobListHref(path, { id }), words: 'Show it' } }
    }
    const found = await findJob(session, { path, id, nowMs: this.#clock.wallMs() }, call)
    const obstacle =
      state === 'failed'
        ? 'cannot be retried while a newer job has its id'
        : 'waits for a signal by now'
    const change =
      found?.state === state ? 'has been retried or added anew' : `is no longer ${state}`
    const isAsShown = found?.state === state && found.addedAt.getTime() === addedMs
    const message = `${job} ${isAsShown ? obstacle : change}, so nothing was changed.`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }

  /** Retries all failed jobs, or those of one group of errors. */
  async retryAll(path: string, error: string | undefined): Promise<Outcome> {
    const clock = this.#clock
    if (this.#notices.get(path)?.untilMs === Infinity)
      throw new CoordinationError('BUSY', 'Jobs of this queue are being retried already.')
    const text = 'The failed jobs are being retried. That continues if you leave this page.'
    this.#notices.set(path, { tone: 'busy', text, untilMs: Infinity })
    const retrying = this.#retryAll(path, error).finally(() => this.expire(path))
    let cancel = (): void => undefined
    const slow = new Promise<undefined>((resolve) => {
      cancel = clock.after(bulkRetry.answerMs, () => resolve(undefined))
    })
    const message = await Promise.race([retrying, slow]).finally(() => {
      cancel()
      this.#notices.delete(path)
    })
    if (message !== undefined) return { message }
    this.#notices.set(path, { tone: 'busy', text, untilMs: Infinity })
    const end = (tone: RetryNotice['tone'], words: string): void =>
      void this.#notices.set(path, {
        tone,
        text: words,
        untilMs: clock.nowMs() + bulkRetry.shownMs,
      })
    retrying.then(
      (words) => end('good', words),
      (cause: unknown) => end('bad', `Not all jobs were retried: ${messageOf(cause)}`),
    )
    return { message: text }
  }

  async #retryAll(path: string, error: string | undefined): Promise<string> {
    await using session = await this.#tree.open({ readOnly: false, ...call })
    const queue = await openQueue(session, path, call)
    const count = await queue.retryAll(error === undefined ? {} : { error })
    if (count === 0)
      return 'No job is retried: they are no longer failed, or newer jobs have their ids.'
    return `${counted(count, 'job is', 'jobs are')} retried.`
  }

  #noticeOf(path: string): Content {
    for (const [one, { untilMs }] of this.#notices)
      if (untilMs <= this.#clock.nowMs()) this.#notices.delete(one)
    const notice = this.#notices.get(path)
    return notice && html`<section><p class="notice ${notice.tone}">${notice.text}</p></section>`
  }
}
