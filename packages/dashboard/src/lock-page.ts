/** The dashboard page of one lock: its holders, and its waiters in their order. Those of the lock table have no znodes. */
import type { LockState } from '@conclave/recipes'
import { shownName, znodeLink } from './links.ts'
import { html, moment, named, table, type Markup } from './markup.ts'
import { kindOf } from './overview-rows.ts'
import { paged } from './paging.ts'
import { counted, duration } from './words.ts'

const pageSize = 100

/** `lock` is `undefined` if nobody has it. */
export function lockPage(
  path: string,
  lock: LockState | undefined,
  query: URLSearchParams,
  nowMs: number,
): Markup {
  if (lock === undefined) {
    return html`<section>
      <h2 class="title">${named(shownName(path))}</h2>
      <p class="empty">Nobody holds this lock or waits for it.</p>
    </section>`
  }
  const { name, group, owners, waiters } = lock
  const { shown, links } = paged([...[...owners, ...waiters].entries()], pageSize, query, 'page')
  const rows = shown.map(([at, { name: user, isReader, sinceMs, token, session }]) => {
    const role =
      at < owners.length
        ? html`<span class="badge good">holds</span>`
        : html`<span class="badge">waits</span>
            <span class="dim">no. ${at - owners.length + 1}</span>`
    return html`<tr>
      <td><strong>${named(user)}</strong> <small>session ${session}</small></td>
      <td data-label="State">${role} ${isReader && html`<small>to read</small>`}</td>
      <td data-label="Token" class="number">${token}</td>
      <td data-label="Since">
        ${moment(sinceMs, 'seconds')} <small>for ${duration(nowMs - sinceMs)}</small>
      </td>
    </tr>`
  })
  return html`
    <section>
      <h2 class="title">${named(name)} <span class="count">${group}</span></h2>
      <p class="facts">
        <span>${kindOf(lock)}</span> <span>${counted(owners.length, 'holder')}</span>
        <span>${counted(waiters.length, 'waiter')}</span> <span>${znodeLink(path, 'znode')}</span>
      </p>
    </section>
    <section id="page">${table(['Process', 'State', 'Token', 'Since'], rows)} ${links}</section>
  `
}
