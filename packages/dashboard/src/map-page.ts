/**
 * The dashboard page of a map or a limiter: its keys and their expiry. It replaces the pages of its znodes, because their names
 * and data can be credentials. So it shows no value, only the start of a key, and nothing of a web session's.
 */
import type { Session } from '@conclave/core'
import { readMapEntry, readMapPage, type MapPage } from '@conclave/recipes'
import { isRecord } from '@conclave/runtime'
import { znodeHref } from './links.ts'
import { hidden, html, moment, named, table, type Content, type Markup } from './markup.ts'
import { keysMeantBy } from './search-text.ts'
import { breadcrumbs } from './znode-page.ts'

const pageSize = 100
const maxShownLength = 12
const timeoutMs = 5_000

/** Returns the page of the map that is at `path`, or that has its entries there; `undefined` if there is none. */
export async function mapPage(
  session: Session,
  path: string,
  query: URLSearchParams,
  nowMs: number,
): Promise<Markup | undefined> {
  const mapPath = /^(.*\/(?:maps|direct-maps|limiters)\/[^/]+)(?:\/keys(?:\/[^/]+){0,2})?$/.exec(
    path,
  )?.[1]
  if (mapPath === undefined) return undefined
  const [, bucket = 0, offset = 0] =
    /^(\d+)-(\d+)$/.exec(query.get('from') ?? '')?.map(Number) ?? []
  const page = await readMapPage(session, mapPath, [bucket, offset], pageSize, { timeoutMs })
  if (page === undefined) return undefined
  const { entries, next } = page
  const isFirst = bucket + offset === 0
  const kind = /\/limiters\/[^/]+$/.test(mapPath) ? 'limiter' : 'map'
  const emptiness = isFirst ? `This ${kind} has no keys.` : 'There are no further keys.'
  const key = query.get('key') ?? ''
  const lookup = key !== '' && (await lookupText(session, mapPath, key, kind, nowMs))
  return html`${breadcrumbs(mapPath)}
    <section>
      <h2>Keys</h2>
      <form class="finder" method="get" role="search" data-own="key ${mapPath}">
        ${hidden({ znode: mapPath })}
        <input
          type="search"
          name="key"
          autocomplete="off"
          aria-label="Look up a whole key"
          placeholder="Look up a whole key"
        />
      </form>
      ${lookup && html`<p role="status">${lookup}</p>`}
      ${entries.length === 0 ? html`<p class="empty">${emptiness}</p>` : keyTable(entries, nowMs)}
      <nav class="pages" aria-label="Pages of keys">
        ${!isFirst && html`<a href="${znodeHref(mapPath)}">← First</a>`}
        ${next && html`<a href="${znodeHref(mapPath, { from: next.join('-') })}">Next →</a>`}
      </nav>
    </section>`
}

function keyTable(entries: MapPage['entries'], nowMs: number): Markup {
  const rows = entries.map(
    ({ key, expiresMs, value }) =>
      html`<tr>
        <td>
          ${isSession(value) ? html`<span class="dim">hidden, because it may be the id of a session</span>` : shortened(key)}
        </td>
        <td data-label="Expires">${expiry(expiresMs, nowMs)}</td>
      </tr>`,
  )
  return table(['Key', 'Expires'], rows)
}

/** Nothing marks the map of a session store, but both frameworks store JSON with a cookie. better-auth has a `session`. */
function isSession(value: unknown): boolean {
  if (typeof value !== 'string' || !/"(cookie|session)":\{/.test(value)) return false
  try {
    const { cookie, session } = Object(JSON.parse(value)) as Record<string, unknown>
    return isRecord(cookie) || isRecord(session)
  } catch {
    return false
  }
}

/** A key stays in the map for a moment after its time. */
function expiry(expiresMs: number, nowMs: number): Content {
  if (expiresMs === Infinity) return 'never'
  return [expiresMs <= nowMs && 'expired at ', moment(expiresMs, 'seconds')]
}

async function lookupText(
  session: Session,
  path: string,
  text: string,
  kind: string,
  nowMs: number,
): Promise<Markup> {
  for (const key of keysMeantBy(text)) {
    const { expiresMs = 0 } = (await readMapEntry(session, path, key, { timeoutMs })) ?? {}
    if (expiresMs <= nowMs) continue
    const [name, time] = [named(key), expiry(expiresMs, nowMs)]
    return html`The ${kind} has the key <code>${name}</code>. Expires: ${time}.`
  }
  return html`The ${kind} has no key <code>${named(text)}</code>.`
}

/** A key can be a token, or a short code. So at least half of it stays hidden. */
function shortened(key: string): string {
  const start = key.slice(0, Math.min(maxShownLength, Math.floor(key.length / 2)))
  return named(`${start.replace(/[\ud800-\udbff]$/, '')}…`)
}
