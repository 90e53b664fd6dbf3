/** The dashboard page of one znode: its value, its children page by page, and forms to change it. */
import { TextDecoder } from 'node:util'
import { CoordinationError, formatZxid, type ReadResult, type Session } from '@conclave/core'
import { childPath, messageOf } from '@conclave/core/internal'
import { shownName, znodeHref, znodeLink } from './links.ts'
import {
  cell,
  exact,
  hidden,
  html,
  moment,
  named,
  table,
  type Content,
  type Markup,
} from './markup.ts'
import { paged } from './paging.ts'
import { capitalized, counted } from './words.ts'
import { hexOf, isTypable, textOf, type ValueFormat } from './znode-value.ts'

/** What to show of a znode. */
export interface ZnodeQuery {
  readonly path: string
  /** The URL's query, which says which page of children to show. */
  readonly parameters: URLSearchParams
  /** Default: text, if the value is text. */
  readonly format: ValueFormat | undefined
  readonly isWritable: boolean
}

const pageSize = 100
/** Longer values are cut, and cannot be changed here. */
const maxShownBytes = 65_536
const previewBytes = 100
const timeoutMs = 5_000

/** Reads a znode and returns its page. Rejects if it does not exist, or may not be read. */
export async function znodePage(session: Session, query: ZnodeQuery): Promise<Markup> {
  const { path, isWritable } = query
  const znode = await session.get(path, { timeoutMs })
  const children = await session.children(path, { timeoutMs })
  const { shown: names, links } = paged(children, pageSize, query.parameters, 'page', 'children')
  const read = await session.findAll(
    names.map((name) => childPath(path, name)),
    { timeoutMs },
  )
  const rows = names.map((name, at) => childRow(childPath(path, name), read[at]))
  return html`
    ${breadcrumbs(path)}
    <section>
      <h2>Value <span class="count">${counted(znode.data.length, 'byte')}</span></h2>
      ${valuePart(znode, query)} ${factsOf(znode)}
    </section>
    <section id="page">
      <h2>
        Children ${children.length > 0 && html`<span class="count">${children.length}</span>`}
      </h2>
      ${names.length === 0 ? html`<p class="empty">This znode has no children.</p>` : childTable(rows)}
      ${links} ${isWritable && znode.stat.ephemeralOwner === undefined && creationForm(path)}
    </section>
    ${isWritable && path !== '/' && deletionForm(path, znode)}
  `
}

/** Returns the page for a znode that cannot be shown. */
export function missingZnode(path: string, error: unknown): Markup {
  const isMissing = error instanceof CoordinationError && error.code === 'NO_NODE'
  const problem = isMissing
    ? 'This znode does not exist, or no longer.'
    : `${capitalized(messageOf(error))}.`
  return html`${breadcrumbs(path)}
    <section><p class="empty">${problem}</p></section>`
}

export function breadcrumbs(path: string): Markup {
  const names = path.split('/').filter((name) => name !== '')
  const links = names.map((_, at) => {
    const to = `/${names.slice(0, at + 1).join('/')}`
    return html`<li>
      ${at === names.length - 1 ? html`<strong>${named(shownName(to))}</strong>` : znodeLink(to, shownName(to))}
    </li>`
  })
  return html`<nav aria-label="Path">
    <ol class="path">
      <li>${znodeLink('/', 'root')}</li>
      ${links}
    </ol>
  </nav>`
}

function valuePart({ data, stat }: ReadResult, { path, format, isWritable }: ZnodeQuery): Markup {
  const shown = data.subarray(0, maxShownBytes)
  const isWhole = shown.length === data.length
  const text = textOf(shown, isWhole)
  const shownAs = format ?? (text === undefined ? 'hex' : 'text')
  const canType = isWhole && (shownAs === 'hex' || (text !== undefined && isTypable(text)))
  const value = shownAs === 'hex' ? hexOf(shown) : (text ?? new TextDecoder().decode(shown))
  const other = shownAs === 'hex' ? 'text' : 'hex'
  const switchLink = html`<a href="${znodeHref(path, { as: other })}">Show as ${other}</a>`
  if (isWritable && canType) {
    const question = `Replace the value of ${named(path)}?\n\nThe old value is not kept.`
    // HTML parsers drop a textarea's first line break, so the template adds one to protect the value's own.
    return html`<form class="change" data-own="${path} ${shownAs}" data-question="${question}">
      ${hidden({ action: 'set', znode: path, version: stat.version, format: shownAs })}
      <textarea name="value" rows="${rowsFor(value)}" spellcheck="false" aria-label="Value">
${exact(value)}</textarea>
      <p class="buttons"><button>Save</button> ${switchLink} <output></output></p>
    </form>`
  }
  const problem = isWhole
    ? 'has characters that can only be changed as hex'
    : 'is too long to be shown whole'
  return html`${data.length === 0 ? html`<p class="empty">This znode has no data.</p>` : html`<pre tabindex="0">${value}</pre>`}
    <p class="buttons">
      ${data.length > 0 && switchLink}
      ${(isWritable || !isWhole) && html`<span class="dim">The value ${problem}.</span>`}
    </p>`
}

function rowsFor(value: string): number {
  const rows = value.split('\n').reduce((sum, line) => sum + 1 + Math.floor(line.length / 110), 0)
  return Math.min(Math.max(rows, 3), 20)
}

function factsOf({ stat }: ReadResult): Markup {
  const { version, ctime, mtime, mzxid, ephemeralOwner } = stat
  return html`<p class="facts">
    <span>changed ${moment(mtime, 'seconds')}</span>
    <span>created ${moment(ctime, 'seconds')}</span>
    <span>version ${version}</span>
    <span>zxid ${formatZxid(mzxid)}</span>
    ${ephemeralOwner !== undefined && html`<span>ends with session ${ephemeralOwner}</span>`}
  </p>`
}

function childTable(rows: Content): Markup {
  return table(['Name', 'Value', 'Children', 'Changed'], rows)
}

function childRow(path: string, znode: ReadResult | undefined): Content {
  // The child was deleted after it was listed.
  if (znode === undefined) return undefined
  const { data, stat } = znode
  return html`<tr>
    <td>
      ${znodeLink(path, shownName(path))}${stat.ephemeralOwner !== undefined && html` <small>ephemeral</small>`}
    </td>
    ${cell('Value', data.length > 0 && html`<code>${preview(data)}</code>`)}
    ${cell('Children', stat.numChildren > 0 && stat.numChildren)}
    <td data-label="Changed">${moment(stat.mtime)}</td>
  </tr>`
}

function preview(data: Uint8Array): string {
  const isWhole = data.length <= previewBytes
  const beginning = data.subarray(0, previewBytes)
  const shown = textOf(beginning, isWhole) ?? hexOf(beginning)
  return isWhole ? shown : `${shown}…`
}

function creationForm(path: string): Markup {
  return html`<details data-own="create ${path}">
    <summary>Create a child</summary>
    <form class="change">
      ${hidden({ action: 'create', znode: path, format: 'text' })}
      <label>Name <input name="name" required autocomplete="off" spellcheck="false" /></label>
      <label>Value <textarea name="value" rows="3" spellcheck="false"></textarea></label>
      <p class="buttons"><button>Create</button> <output></output></p>
    </form>
  </details>`
}

function deletionForm(path: string, { stat }: ReadResult): Markup {
  return html`<section>
    <details data-own="delete ${path}">
      <summary>Delete this znode</summary>
      <form class="change">
        ${hidden({ action: 'delete', znode: path, version: stat.version })}
        <p>
          This cannot be undone. It is refused if the znode has children, or if its value has
          changed.
        </p>
        <p class="buttons"><button class="danger">Delete</button> <output></output></p>
      </form>
    </details>
  </section>`
}
