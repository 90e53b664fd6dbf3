/** Chooses the page of a queue, of one of its groups or of one of its jobs, and reads what it shows. */
import { CoordinationError } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { BulkChanges } from './bulk-changes.ts'
import { groupHeading } from './group-page.ts'
import { groupSection } from './group-table.ts'
import type { JobQuery } from './job-page.ts'
import { errorSection, jobSection, listQueryOf } from './job-sections.ts'
import type { JobScope } from './links.ts'
import { html, type Markup } from './markup.ts'
import { QueueChanges } from './queue-changes.ts'
import { queueHeading } from './queue-page.ts'
import { noJobs, QueueReadings, waitMs, type CountedJobs } from './queue-readings.ts'
import type { TreeReader } from './tree-reader.ts'
import { workflowPage } from './workflow-page.ts'

const counting = html`<section data-soon><p class="empty">Counting the jobs…</p></section>`

export class QueuePages {
  readonly changes: QueueChanges
  readonly #tree: TreeReader
  readonly #readings: QueueReadings
  readonly #bulk: BulkChanges

  constructor(clock: Clock, tree: TreeReader) {
    this.#tree = tree
    this.#readings = new QueueReadings(clock, () => tree.session())
    this.#bulk = new BulkChanges(clock)
    this.changes = new QueueChanges(clock, tree, this.#bulk, (path) => this.expire(path))
  }

  /** Rejects if there is no such queue, or it may not be read. */
  async render(shown: JobQuery): Promise<Markup> {
    const { path, query } = shown
    const [id, group] = [query.get('job'), query.get('group')]
    if (id) return workflowPage(id, await this.#readings.workflow(path, id), shown)
    return group ? this.#group(group, shown) : this.#queue(shown)
  }

  /** Makes the next pages show what has changed, instead of a cached reading. */
  expire(path?: string): void {
    this.#tree.queues.expire(path)
    this.#readings.expire()
  }

  async #queue(shown: JobQuery): Promise<Markup> {
    const { path } = shown
    const queue = await this.#tree.queues.within(path, waitMs)
    if (queue === 'none')
      throw new CoordinationError('NO_NODE', `there is no queue at ${path}`, { path })
    if (queue === undefined) return counting
    return html`${queueHeading(queue, shown)} ${this.#bulk.noticeOf(path)}
    ${groupSection(queue, shown)} ${await this.#jobs({ path }, queue, shown)}`
  }

  async #group(group: string, shown: JobQuery): Promise<Markup> {
    const { path } = shown
    const counts = await this.#readings.group(path, group)
    if (counts === undefined) return counting
    return html`${groupHeading(group, counts, shown)} ${this.#bulk.noticeOf(path)}
    ${await this.#jobs({ path, group }, counts, shown)}`
  }

  async #jobs(scope: JobScope, counts: CountedJobs, shown: JobQuery): Promise<Markup> {
    const asked = listQueryOf(shown.query, counts)
    // Finding no job of a state would read all.
    const isEmpty = asked.id === undefined && asked.state !== undefined && counts[asked.state] === 0
    const list = isEmpty ? noJobs : await this.#readings.list(scope.path, asked)
    return html`${errorSection(scope, counts, shown)}
    ${jobSection(scope, counts, asked, list, shown)}`
  }
}
