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

/** Returns a link to a queue's page. */
export function queueLink(path: string): Markup {
  return html`<a href="${queueHref(path)}">${named(shownName(path))}</a>`
}

/** The jobs of the queue at `path`, or of one of its groups. */
export interface JobScope {
  readonly path: string
  readonly group?: string
}

/** Returns the address of the page of a queue or a group. */
export function scopeHref(
  { path, group }: JobScope,
  more: Readonly<Record<string, string>> = {},
): string {
  return queueHref(path, { ...(group !== undefined && { group }), ...more })
}

/** Returns the address of a list of jobs on such a page. */
export function jobListHref(scope: JobScope, more: Readonly<Record<string, string>>): string {
  return `${scopeHref(scope, more)}#queue-jobs`
}

/** Returns the address of the page of a queue's job. */
export function workflowHref(path: string, id: string): string {
  return queueHref(path, { job: id })
}

/** Returns a link to that page. */
export function workflowLink(path: string, id: string): Markup {
  return html`<a href="${workflowHref(path, id)}">${named(id)}</a>`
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
