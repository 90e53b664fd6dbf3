/**
 * Builds links between dashboard pages. They consist of only a query string, so they work below any path at which a
 * framework mounts the dashboard, with or without a trailing slash.
 */
import { decodeName, encodeName } from '@conclave/recipes'
import { html, named, type Markup } from './markup.ts'

/** Returns the address of a znode's page. */
export function znodeHref(path: string, more: Readonly<Record<string, string>> = {}): string {
  return `?${new URLSearchParams({ znode: path, ...more }).toString()}`
}

/** Returns a link to a znode's page. */
export function znodeLink(path: string, name: string): Markup {
  return html`<a href="${znodeHref(path)}">${named(name)}</a>`
}

/** Returns the address of a job's page. */
export function jobHref(path: string): string {
  return `?${new URLSearchParams({ job: path }).toString()}`
}

/** Returns the address of the page with the stored schedules at a path. */
export function schedulesHref(path: string, more: Readonly<Record<string, string>> = {}): string {
  return `?${new URLSearchParams({ plans: path, ...more }).toString()}`
}

/** Returns the address of a queue's page. */
export function queueHref(path: string, more: Readonly<Record<string, string>> = {}): string {
  return `?${new URLSearchParams({ queue: path, ...more }).toString()}`
}

/** Returns the address of a list of jobs on a queue's page. */
export function jobListHref(path: string, more: Readonly<Record<string, string>>): string {
  return `${queueHref(path, more)}#queue-jobs`
}

/** Returns a link to a lock's page. */
export function lockLink(path: string, name: string): Markup {
  return html`<a href="?${new URLSearchParams({ lock: path }).toString()}">${named(name)}</a>`
}

/** Returns the last name of a path as the application has given it: `invoice/7`, not `invoice%2F7`. */
export function shownName(path: string): string {
  const segment = path.slice(path.lastIndexOf('/') + 1)
  const name = decodeName(segment)
  // No recipe writes `a%20b`, so that is the name itself, and must not look like its sibling `a b`.
  return name === segment || encodeName(name, 'a znode') === segment ? name : segment
}
