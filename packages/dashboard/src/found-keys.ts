/** The part of the dashboard's search that the overview cannot answer: the ids of jobs, and the keys of stored schedules and of maps. */
import type { Session } from '@conclave/core'
import { findScheduleKeys, readMapEntry, type Overview } from '@conclave/recipes'
import { workflowLink, znodeHref } from './links.ts'
import { html, named, type Markup } from './markup.ts'
import { jobsMeantBy } from './queue-readings.ts'
import { scheduleLink } from './schedules-page.ts'
import { keysMeantBy, searchedIn } from './search-text.ts'

const call = { timeoutMs: 5_000 }
/** For each function with stored schedules. */
const maxKeys = 25

/** Returns a line for each hit. A key of a map can be a token, so only the whole of it matches. */
export async function findKeys(
  session: Session,
  { schedules, stores, queues }: Overview,
  text: string,
  nowMs: number,
): Promise<Markup[]> {
  const ofSchedules = schedules.map(async ({ path, name, group }) => {
    const keys = await findScheduleKeys(session, path, searchedIn(text), maxKeys + 1, call)
    const place = html`<small>${group} · stored schedules ${name}</small>`
    return keys.map((key, at) =>
      at < maxKeys
        ? html`${scheduleLink(path, key)} ${place}`
        : html`More keys match. Type more of the key. ${place}`,
    )
  })
  const maps = stores.filter(({ kind }) => kind === 'map' || kind === 'direct-map')
  const ofMaps = maps.flatMap(({ path, name, group }) =>
    keysMeantBy(text).map(async (key) => {
      const { expiresMs = 0 } = (await readMapEntry(session, path, key, call)) ?? {}
      const link = html`<a href="${znodeHref(path, { key })}">${named(key)}</a>`
      return expiresMs > nowMs ? [html`${link} <small>${group} · map ${named(name)}</small>`] : []
    }),
  )
  const ofQueues = queues.map(async ({ path, name, group }) =>
    (await jobsMeantBy(session, path, text, nowMs)).map(
      ({ id, state }) =>
        html`${workflowLink(path, id)}
          <small>${group} · ${state} job of queue ${named(name)}</small>`,
    ),
  )
  return (await Promise.all([...ofQueues, ...ofSchedules, ...ofMaps])).flat()
}
